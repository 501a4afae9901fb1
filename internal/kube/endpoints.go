package kube

import (
	"context"
	"fmt"
	"net/netip"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Pod is a TCP port of a pod that a Service selects.
type Pod struct {
	Node string
	Port netip.AddrPort
}

// Pods reads the ready pods on nodes that a Service selects, with their first TCP port. The caches of speakers lack the ports.
func (c *Client) Pods(ctx context.Context, svc types.NamespacedName) (pods []Pod, err error) {
	var list discoveryv1.EndpointSliceList
	err = c.Discovery.Get().Namespace(svc.Namespace).Resource("endpointslices").Param("labelSelector", discoveryv1.LabelServiceName+"="+svc.Name).Do(ctx).Into(&list)
	if err != nil {
		return nil, fmt.Errorf("read the pods of Service %s: %w", svc, err)
	}
	for _, s := range list.Items {
		port := uint16(0)
		for _, p := range s.Ports {
			if port == 0 && p.Port != nil && (p.Protocol == nil || *p.Protocol == "TCP") {
				port = uint16(*p.Port)
			}
		}
		for _, e := range s.Endpoints {
			if port == 0 || e.NodeName == nil || e.Conditions.Ready != nil && !*e.Conditions.Ready {
				continue
			}
			for _, text := range e.Addresses {
				if addr, err := netip.ParseAddr(text); err == nil {
					pods = append(pods, Pod{*e.NodeName, netip.AddrPortFrom(addr, port)})
				}
			}
		}
	}
	return pods, nil
}
