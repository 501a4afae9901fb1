package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
)

// forward is kubectl port-forward. It returns an address of this machine that leads to a pod's port until ctx ends.
func (c *cluster) forward(ctx context.Context, pod *corev1.Pod, port int) (address string, err error) {
	url := c.core.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("portforward").Timeout(0).URL()
	bySocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(url, c.config)
	if err != nil {
		return "", err
	}
	transport, upgrader, err := spdy.RoundTripperFor(c.config)
	if err != nil {
		return "", err
	}
	bySPDY := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	// Some proxies in front of API servers pass only one of the two protocols.
	dialer := portforward.NewFallbackDialerForStreaming(bySocket, bySPDY, func(error) bool { return true })

	ready, ended := make(chan struct{}), make(chan error, 1)
	quiet := logr.NewContext(ctx, logr.Discard()) // it logs each connection that is open at the end
	forwarder, err := portforward.NewOnAddressesForStreamingWithContext(quiet, dialer,
		[]string{"127.0.0.1"}, []string{fmt.Sprintf(":%d", port)}, ready, io.Discard, io.Discard)
	if err != nil {
		return "", err
	}
	go func() { ended <- forwarder.ForwardPorts() }()
	select {
	case <-ready:
	case err := <-ended:
		return "", cmp.Or(err, ctx.Err())
	case <-time.After(failurePatience):
		return "", fmt.Errorf("its kubelet has not answered within %v", failurePatience)
	case <-ctx.Done():
		return "", ctx.Err()
	}
	ports, err := forwarder.GetPorts()
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("127.0.0.1:%d", ports[0].Local), nil
}

// withoutTLS is a transport that refuses HTTPS, which registry clients try first. The server could reset that
// connection, and one reset ends a port-forward.
type withoutTLS struct{}

func (withoutTLS) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "http" {
		return nil, http.ErrSchemeMismatch
	}
	return http.DefaultTransport.RoundTrip(r)
}
