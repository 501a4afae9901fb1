package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	metainternalversion "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/api/v1beta1"
)

// AnnouncementSlices watches all AnnouncementSlices. The cache contains what trim returns, which must be a runtime.Object. trim
// also gets its own results.
//
// With BGP, the slices of 100 nodes can have hundreds of megabytes. So each is trimmed before the next one is read, also if the
// API server cannot send the first state as a watch.
func (c *Client) AnnouncementSlices(trim cache.TransformFunc) cache.SharedIndexInformer {
	lw := cache.NewListWatchFromClient(c.Herald, ResourceAnnouncementSlices, "", everything)
	lw.ListWithContextFunc = func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		body, err := c.Herald.Get().Resource(ResourceAnnouncementSlices).VersionedParams(&o, metav1.ParameterCodec).Stream(ctx)
		if err != nil {
			return nil, err
		}
		defer body.Close()
		list, err := decodeSlices(body, trim)
		if err != nil {
			return nil, fmt.Errorf("read the list of AnnouncementSlices: %w", err)
		}
		return list, nil
	}
	inf := informerOf(lw, c.Herald, ResourceAnnouncementSlices, &v1beta1.AnnouncementSlice{})
	must(inf.SetTransform(trim))
	return inf
}

// decodeSlices reads an AnnouncementSliceList in JSON, and trims each item at once.
func decodeSlices(r io.Reader, trim cache.TransformFunc) (*metainternalversion.List, error) {
	list, in := &metainternalversion.List{}, json.NewDecoder(r)
	if _, err := in.Token(); err != nil { // {
		return nil, err
	}
	for in.More() {
		field, err := in.Token()
		if err != nil {
			return nil, err
		}
		switch field {
		case "items":
			list.Items, err = decodeItems(in, trim)
		case "metadata":
			err = in.Decode(&list.ListMeta)
		default:
			err = in.Decode(&json.RawMessage{})
		}
		if err != nil {
			return nil, err
		}
	}
	_, err := in.Token() // fails if the response was cut off
	return list, err
}

func decodeItems(in *json.Decoder, trim cache.TransformFunc) (items []runtime.Object, err error) {
	if start, err := in.Token(); start == nil { // null, or an error
		return nil, err
	}
	for in.More() {
		slice := &v1beta1.AnnouncementSlice{}
		if err := in.Decode(slice); err != nil {
			return nil, err
		}
		trimmed, err := trim(slice)
		if err != nil {
			return nil, err
		}
		items = append(items, trimmed.(runtime.Object))
	}
	_, err = in.Token() // ]
	return items, err
}
