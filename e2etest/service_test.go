package e2etest

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"heraldlb.io/herald/e2etest/app"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/probe"
)

// Clients on the LAN and behind a router reach a Service over IPv4 and IPv6 with each protocol.
func TestProtocols(t *testing.T) {
	belongsTo(t, lightPart)
	svc := service(t, app.Service{Name: "protocols", Selects: "testapp"})
	addrs := addresses(svc)
	if len(addrs) != 2 || !addrs[0].Is4() || !addrs[1].Is6() {
		t.Fatalf("a dual-stack Service has %v, want an address of each family", addrs)
	}
	for _, in := range svc.Status.LoadBalancer.Ingress {
		if in.IPMode == nil || *in.IPMode != corev1.LoadBalancerIPModeVIP {
			t.Errorf("ingress %s has ipMode %v, want VIP", in.IP, in.IPMode)
		}
	}
	if c := allocatedCondition(svc); c.Status != metav1.ConditionTrue {
		t.Errorf("condition heraldlb.io/Allocated is %+v, want True", c)
	}
	for _, client := range []string{"client", "remote"} {
		for _, a := range addrs {
			reachable(t, client, a)
			for name, request := range protocols {
				t.Run(fmt.Sprintf("%s from %s to %s", name, client, a), func(t *testing.T) {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					if err := request(ctx, client, a); err != nil {
						t.Error(err)
					}
				})
			}
		}
	}
}

// protocols contains a function per protocol that sends a request to the test application and checks its answer.
var protocols = map[string]func(ctx context.Context, from string, a netip.Addr) error{
	"HTTP": func(ctx context.Context, from string, a netip.Addr) error {
		answer, err := get(ctx, from, hostPort(a, 80))
		if err == nil && (answer.Node == "" || !strings.HasPrefix(answer.Protocol, "HTTP/")) {
			err = fmt.Errorf("answer %+v", answer)
		}
		return err
	},
	"TCP": func(ctx context.Context, from string, a netip.Addr) error { return echo(ctx, from, "tcp", a) },
	"UDP": func(ctx context.Context, from string, a netip.Addr) error { return echo(ctx, from, "udp", a) },
	"ping": func(ctx context.Context, from string, a netip.Addr) error {
		return cluster.InNet(from, func() error { return probe.Ping(ctx, a) })
	},
	"WebSocket": func(ctx context.Context, from string, a netip.Addr) error {
		conn, _, err := websocket.Dial(ctx, "ws://"+hostPort(a, 80)+"/ws", &websocket.DialOptions{
			HTTPClient: &http.Client{Transport: &http.Transport{DialContext: cluster.Dialer(from)}}})
		if err != nil {
			return err
		}
		defer conn.CloseNow()
		if err := conn.Write(ctx, websocket.MessageText, []byte("hello")); err != nil {
			return err
		}
		if _, got, err := conn.Read(ctx); err != nil || string(got) != "hello" {
			return fmt.Errorf("echoed %q, %v", got, err)
		}
		return conn.Close(websocket.StatusNormalClosure, "")
	},
	"gRPC": func(ctx context.Context, from string, a netip.Addr) error {
		dial := cluster.Dialer(from)
		conn, err := grpc.NewClient("passthrough:///"+hostPort(a, app.GRPCPort),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, "tcp", addr) }))
		if err != nil {
			return err
		}
		defer conn.Close()
		resp, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		if err == nil && resp.Status != grpc_health_v1.HealthCheckResponse_SERVING {
			err = fmt.Errorf("health is %v", resp.Status)
		}
		return err
	},
}

// With externalTrafficPolicy Local, a node with a ready pod announces the address, and the pod sees the client's address.
func TestPolicyLocalNeedsReadyPod(t *testing.T) {
	belongsTo(t, lightPart)
	apply(t, app.Deployment{Name: "local", Replicas: 1}.Manifest())
	within(t, 30*time.Second, func(ctx context.Context) error {
		return install.DeploymentReady(ctx, kube, "default", "local")
	})
	svc := service(t, app.Service{Name: "local", Selects: "local", ExternalTrafficPolicy: "Local"})
	pods, err := kube.CoreV1().Pods("default").List(t.Context(), metav1.ListOptions{LabelSelector: "app=local"})
	if err != nil || len(pods.Items) != 1 {
		t.Fatalf("pods %v, %v", pods, err)
	}
	for _, a := range addresses(svc) {
		if node, want := owner(t, a), pods.Items[0].Spec.NodeName; node != want {
			t.Errorf("%s announces %s, want %s, which runs the pod", node, a, want)
		}
		client := cluster.Host("client")
		want := client.IPv4
		if a.Is6() {
			want = client.IPv6
		}
		got, err := netip.ParseAddrPort(reachable(t, "client", a).ClientAddress)
		if err != nil || got.Addr().Unmap() != want {
			t.Errorf("with %s, the pod sees the client address %v, %v; want %s", a, got, err, want)
		}
	}
}

// echo sends a line to the echo port of the test application, and waits for its answer and the line.
func echo(ctx context.Context, from, network string, a netip.Addr) error {
	conn, err := cluster.Dialer(from)(ctx, network, hostPort(a, app.EchoPort))
	if err != nil {
		return err
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return err
		}
	}
	if _, err := conn.Write([]byte("hello\n")); err != nil {
		return err
	}
	var got []byte
	for buf := make([]byte, 2048); !bytes.HasSuffix(got, []byte("\nhello\n")); {
		n, err := conn.Read(buf)
		if err != nil {
			return fmt.Errorf("after %q: %w", got, err)
		}
		got = append(got, buf[:n]...)
	}
	_, _, err = app.ParseAnswer(got)
	return err
}
