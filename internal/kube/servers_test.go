package kube_test

import (
	"net"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/kube/kubetest"
)

// The client knows only the address of a Service.
func TestAPIServerIsReachedWithoutKubeProxy(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed.Close() // only now, or the server could get the same port
	kubetest.OnSocket(t).Serve(server)
	c, err := kube.NewClient(&rest.Config{Host: "http://" + closed.Addr().String()}, "test")
	if err != nil {
		t.Fatal(err)
	}
	read := func() error { return c.Core.Get().Resource("services").Do(t.Context()).Error() }
	if read() == nil {
		t.Fatal("the Service's address answers, so this test proves nothing")
	}
	at := netip.MustParseAddrPort(server.Addr().String())
	port := int32(at.Port())
	slice := &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Name: "kubernetes", Namespace: corev1.NamespaceDefault, Labels: map[string]string{discoveryv1.LabelServiceName: "kubernetes"}},
		Ports:      []discoveryv1.EndpointPort{{Port: &port}},
		Endpoints:  []discoveryv1.Endpoint{{Addresses: []string{at.Addr().String()}}},
	}
	foreign := slice.DeepCopy()
	foreign.Namespace = "other"
	c.FindServers(foreign)
	if read() == nil {
		t.Error("a Service of another namespace is used")
	}
	c.FindServers(slice)
	trimmed := slice.DeepCopy()
	trimmed.Ports = nil
	c.FindServers(trimmed)
	if err := read(); err != nil {
		t.Errorf("its own address is known: %v", err)
	}
}
