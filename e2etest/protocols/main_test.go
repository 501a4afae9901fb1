// Package protocols tests Herald with real servers and clients: HTTP/3, DTLS, WireGuard, DNS, ssh and PostgreSQL. Their sessions must
// survive what an administrator does to a healthy cluster. It also measures what steering costs DNS.
//
// Each kind of traffic is a script in testdata, with the functions server and client. A client prints one line for each line of its
// input. That line names the pod, and the client as the pod sees it. So it changes if a session has been replaced by another.
//
// The tests need root and `make build`, and have light labs of their own: make protocols, make bench-dns.
package protocols

import (
	"flag"
	"testing"
	"time"

	"heraldlb.io/herald/e2etest/install"
)

const (
	withSteering    = "herald.yaml"
	withoutSteering = "herald-without-steering.yaml"
)

var (
	manifestName = flag.String("manifest", withSteering, "the manifest of Herald; with "+withoutSteering+", sessions break")
	watch        = flag.Duration("watch", 6*time.Second, "for how long sessions are watched after each event")
	rounds       = flag.Int("rounds", 1500, "how often each installation has its turn to answer DNS queries")
)

// patience limits each wait for something that must happen. It is enough for a rolling update on a busy machine.
const patience = 2 * time.Minute

func TestMain(m *testing.M) { install.OwnMain(m) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
