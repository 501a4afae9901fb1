package install

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
)

// Hosts opens connections from the hosts of a lab, with or without a cluster.
type Hosts interface {
	Dialer(host string) func(ctx context.Context, network, addr string) (net.Conn, error)
}

// SpeakerShows returns nil if the metrics of a node's speaker contain these lines.
func SpeakerShows(ctx context.Context, hosts Hosts, node string, lines ...string) error {
	metrics, err := SpeakerPage(ctx, hosts, node, "/metrics")
	if err != nil {
		return err
	}
	for _, line := range lines {
		name, _, _ := strings.Cut(line, " ")
		if got := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(name) + " .*$").FindString(metrics); got != line {
			return fmt.Errorf("speaker of %s: its metrics have %q, want %q", node, got, line)
		}
	}
	return nil
}

// SpeakerPage requests a page from a speaker's HTTP server. The request comes from its own node, so it needs no network.
func SpeakerPage(ctx context.Context, hosts Hosts, node, path string) (string, error) {
	client := &http.Client{Transport: &http.Transport{DialContext: hosts.Dialer(node), DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:7481"+path, nil)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", fmt.Errorf("speaker of %s: %w", node, err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(string(text))
	}
	if err != nil {
		return "", fmt.Errorf("speaker of %s: %s: %w", node, path, err)
	}
	return string(text), nil
}
