package kube

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"heraldlb.io/herald/internal/idle"
)

// The first and the longest pause before another attempt to reach the API server. An informer alone waits up to 30 s, so after
// an outage, new Services would wait that long for their addresses.
const (
	reconnectFirst = 250 * time.Millisecond
	reconnectMost  = 4 * time.Second
)

// reconnecting repeats lists and watches until an API server responds. The informer handles the response, including errors.
func reconnecting(lw *cache.ListWatch, resource string) *cache.ListWatch {
	return &cache.ListWatch{
		ListWithContextFunc:  untilAnswered(resource, lw.ListWithContextFunc),
		WatchFuncWithContext: untilAnswered(resource, lw.WatchFuncWithContext),
	}
}

// awaitList lists some of Herald's objects. It repeats the request until an API server responds.
func (c *Client) awaitList(ctx context.Context, resource string, selector fields.Selector, into runtime.Object) error {
	list := untilAnswered(resource, func(ctx context.Context, o metav1.ListOptions) (rest.Result, error) {
		result := c.Herald.Get().Resource(resource).Param("fieldSelector", o.FieldSelector).Do(ctx)
		return result, result.Error()
	})
	result, err := list(ctx, metav1.ListOptions{FieldSelector: selector.String()})
	if err != nil {
		return err
	}
	return result.Into(into)
}

func untilAnswered[T any](resource string, call func(context.Context, metav1.ListOptions) (T, error)) func(context.Context, metav1.ListOptions) (T, error) {
	return func(ctx context.Context, o metav1.ListOptions) (T, error) {
		for wait := reconnectFirst; ; wait = min(2*wait, reconnectMost) {
			got, err := call(ctx, o)
			if err == nil || answered(err) {
				return got, err
			}
			if wait == reconnectFirst {
				klog.FromContext(ctx).Error(err, "no answer from the API server, retrying", "resource", resource)
			}
			if !idle.Sleep(ctx, wait/2+rand.N(wait)) { // spreads the requests of several clients
				return got, err
			}
		}
	}
}

// answered reports whether an error is the response of an API server.
func answered(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status)
}
