package light

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// httpCheck returns the request of an HTTP probe.
func (p *pod) httpCheck(c *corev1.Container, probe *corev1.Probe) func(context.Context) error {
	host, port := cmp.Or(probe.HTTPGet.Host, p.ips[0].String()), portOf(c, probe.HTTPGet.Port)
	url := "http://" + net.JoinHostPort(host, strconv.Itoa(int(port))) + probe.HTTPGet.Path
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: seconds(max(probe.TimeoutSeconds, 1))}
	return func(ctx context.Context) error { return get(ctx, client, url) }
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }

// keepAlive kills the process of a container when its liveness probe has failed too often, if the lab is to do that.
func (p *pod) keepAlive(ctx context.Context, c *corev1.Container, process *os.Process) {
	probe := c.LivenessProbe
	if probe == nil || probe.HTTPGet == nil || !slices.Contains(p.kubelet.Liveness, c.Name) {
		return
	}
	check, period := p.httpCheck(c, probe), time.NewTicker(seconds(cmp.Or(probe.PeriodSeconds, 10)))
	defer period.Stop()
	for failures := int32(0); failures < cmp.Or(probe.FailureThreshold, 3); {
		select {
		case <-ctx.Done():
			return
		case <-period.C:
		}
		if failures++; check(ctx) == nil {
			failures = 0
		}
	}
	_ = process.Kill() // it may have ended meanwhile
}
