package main

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/internal/service"
)

// dhcp gives a Service an address and a name from a DHCP server. It removes both again, because the server ends with
// this process.
func (s *show) dhcp(ctx context.Context) error {
	title("Service shop: an address and a name from the router's DHCP server, with config/samples/dhcp.yaml")
	dir, err := os.MkdirTemp("", "herald-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	dnsmasq := server.New(s.lab, dir, server.Config{})
	defer dnsmasq.Stop()
	if err := dnsmasq.Start(ctx); err != nil {
		return err
	}
	pool, err := os.ReadFile(filepath.Join(s.root, "config", "samples", "dhcp.yaml"))
	if err != nil {
		return err
	}
	shop := app.Service{
		Name: "shop", Selects: "myapp", Type: "LoadBalancer", IPFamilyPolicy: "SingleStack", IPFamilies: []string{"IPv4"},
		Annotations: map[string]string{service.AnnotationAddressPool: "dhcp"},
	}.Manifest()
	if err := errors.Join(s.lab.Apply(ctx, pool), s.lab.Apply(ctx, shop)); err != nil {
		return err
	}
	if err := await(ctx, "the lease", s.sayLease); err != nil {
		return err
	}
	const name = "shop-default." + server.Domain
	addr, err := dnsmasq.Resolve(ctx, name)
	if err != nil {
		return err
	}
	say("the client asks the router for %s, and gets %s", name, addr)
	if err := s.fromClient(ctx, netip.AddrPortFrom(addr, 80), ""); err != nil {
		return err
	}
	if err := install.Delete(ctx, s.lab, shop); err != nil {
		return err
	}
	// The API server refuses to delete the pool until its status shows no address in use.
	return await(ctx, "the removal of the pool", func(ctx context.Context) error { return install.Delete(ctx, s.lab, pool) })
}

// sayLease prints the lease of the Service shop, if it has one.
func (s *show) sayLease(ctx context.Context) error {
	svc, err := s.kube.CoreV1().Services("default").Get(ctx, "shop", metav1.GetOptions{})
	if err != nil {
		return err
	}
	switch c := service.Leased(svc); {
	case c == nil:
		return errors.New("none yet")
	case c.Status != metav1.ConditionTrue:
		return errors.New(c.Message)
	default:
		say("%s", c.Message)
		return nil
	}
}
