package dhcp

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/network"
)

const (
	mine    = "192.0.2.50"
	another = "192.0.2.60"
)

// inLAN runs a test in virtual time.
func inLAN(t *testing.T, test func(*lan)) { synctest.Test(t, func(t *testing.T) { test(newLAN(t)) }) }

func TestLeaseIsRenewedAndReleased(t *testing.T) {
	inLAN(t, func(n *lan) {
		n.serve(&server{free: []string{mine}, options: []dhcpv4.Option{dhcpv4.OptDomainName("Home.Arpa.")}})
		n.ask(Request{Hostname: "web"})
		n.sends(time.Second, "DISCOVER", "REQUEST "+mine)
		first := n.reports("Bound " + mine)
		if <-n.Changed(); first.Domain != "home.arpa" || n.open.Load() != 0 {
			t.Errorf("the domain is %q, and %d sockets stay open", first.Domain, n.open.Load())
		}
		n.ask(Request{Hostname: "web"})
		n.sends(2*time.Minute, "REQUEST "+mine, "REQUEST "+mine)
		if n.reports("Bound") != first || len(n.Changed()) > 0 {
			t.Error("a renewal has changed the result")
		}
		n.ask(Request{Addr: addr(mine), Action: network.ReleaseLease})
		n.sends(time.Hour, "DISCOVER "+mine, "RELEASE "+mine)
		n.reports("Released")
	})
}

func TestLeaseThatMovesToAnotherNodeIsNotReleased(t *testing.T) {
	inLAN(t, func(n *lan) {
		n.serve(&server{leased: mine})
		n.ask(Request{Addr: addr(mine)})
		n.sends(time.Second, "REQUEST "+mine)
		n.Set(nil, nil)
		if n.sends(time.Hour); len(n.Results()) > 0 {
			t.Errorf("results: %v", n.Results())
		}
	})
}

func TestServerThatForgotTheLeaseGrantsTheSameAddress(t *testing.T) {
	for _, authoritative := range []bool{true, false} {
		inLAN(t, func(n *lan) {
			n.serve(&server{free: []string{another, mine}, pings: true, authoritative: authoritative})
			n.ask(Request{Addr: addr(mine)})
			sent := n.after(15 * time.Second)
			if n.reports("Bound " + mine); slices.Contains(sent, "REQUEST "+another) || n.Reclaims(addr(mine)) {
				t.Errorf("sent %q; pings are ignored: %v", sent, n.Reclaims(addr(mine)))
			}
		})
	}
}

func TestAnotherAddressIsTakenOnlyIfNoServerGrantsTheOwn(t *testing.T) {
	for want, second := range map[string]*server{
		mine:    {self: "192.0.2.3", leased: mine},
		another: {self: "192.0.2.3", authoritative: true},
	} {
		inLAN(t, func(n *lan) {
			n.serve(second, &server{free: []string{another}, authoritative: true})
			n.ask(Request{Addr: addr(mine)})
			n.after(15 * time.Second)
			n.reports("Bound " + want)
		})
	}
}

func TestServerThatIsAwayChangesNothing(t *testing.T) {
	inLAN(t, func(n *lan) {
		s := &server{leased: mine}
		n.serve(s)
		n.ask(Request{Addr: addr(mine)})
		n.after(time.Second)
		n.serve()
		sent := 0
		for range 3600 {
			if sent += len(n.after(time.Second)); n.Reclaims(addr(mine)) {
				t.Fatal("pings are ignored")
			}
		}
		r := n.reports("NoServer")
		if late := time.Since(r.Expires) - (time.Hour - 2*time.Minute); late < 0 || late > time.Second || sent > 500 {
			t.Errorf("the lease ended at %v, and %d messages were sent in an hour", r.Expires, sent)
		}
		n.serve(s)
		n.after(time.Minute)
		n.reports("Bound " + mine)
	})
}

func TestSilenceIsExplained(t *testing.T) {
	for want, servers := range map[string][]*server{
		"NoServer no DHCP server answers on eth0":           nil,
		"NoOffer DHCP server 192.0.2.2 answers on eth0":     {{}},
		"RequestsDropped DHCP server 192.0.2.2 answers on ": {{free: []string{mine}, onlyNodes: true}},
	} {
		inLAN(t, func(n *lan) {
			n.serve(servers...)
			n.ask(Request{})
			n.sends(23*time.Second, "DISCOVER", "DISCOVER", "DISCOVER", "INFORM", "INFORM")
			n.reports(want)
		})
	}
	inLAN(t, func(n *lan) {
		n.ask(Request{On: network.Interface{Name: "gone"}})
		n.sends(time.Second)
		n.reports("CannotSend it cannot send on gone")
	})
}

func TestWrongOffersAreNotTakenAndOnlyTheNamedOneIsDeclined(t *testing.T) {
	for offer, why := range map[string]string{
		"192.0.2.11": "used by this node", "192.0.2.12": "used by Node n2", "192.0.2.1": "used by the gateway",
		"192.0.2.3": "used by the gateway", "192.0.2.2": "used by the server", "192.0.2.0": "network or broadcast",
		"192.0.2.255": "network or broadcast", "198.51.100.1": "outside", "0.0.0.0": "outside", another: "in use",
	} {
		router := []dhcpv4.Option{dhcpv4.OptRouter(net.ParseIP("192.0.2.3"))}
		inLAN(t, func(n *lan) {
			n.serve(&server{free: []string{offer}, options: router})
			n.mu.Lock()
			once := n.server
			n.server = func(m *dhcpv4.DHCPv4) [][]byte { // it ignores DECLINEs
				if m.MessageType() == dhcpv4.MessageTypeDecline {
					return nil
				}
				return once(m)
			}
			n.mu.Unlock()
			n.ask(Request{Declined: addr(another)})
			sent := strings.Join(n.after(15*time.Second), ",")
			n.reports(why)
			sent += strings.Join(n.after(time.Hour), ",")
			if strings.Contains(sent, "REQUEST") || strings.Count(sent, "DECLINE") != map[string]int{another: declineRepeats}[offer] {
				t.Errorf("for %s, it sent %.200s", offer, sent)
			}
			n.serve(&server{free: []string{offer, mine}, options: router}, &server{self: "192.0.2.4", free: []string{mine}})
			n.after(time.Minute)
			n.reports("Bound " + mine)
		})
	}
}

func TestServerThatRepeatsAWrongOfferIsAskedForAnotherAddress(t *testing.T) {
	inLAN(t, func(n *lan) {
		s := &server{free: []string{"192.0.2.12"}}
		for host := range 256 {
			s.free = append(s.free, fmt.Sprint("192.0.2.", host))
		}
		n.serve(s)
		n.ask(Request{})
		sent := strings.Join(n.after(5*time.Second), ",")
		if n.reports("Bound"); strings.Contains(sent, "DECLINE") {
			t.Errorf("it sent %s", sent)
		}
	})
}

func TestLeaseReturnsToTheAddressOfItsService(t *testing.T) {
	inLAN(t, func(n *lan) {
		const held = "192.0.2.12" // ask says that it is in use, as the Service's own address is
		n.serve(&server{free: []string{another}})
		n.ask(Request{Addr: addr(held)})
		n.after(time.Minute)
		n.reports("Bound " + another) // which the controller refuses
		n.serve(&server{free: []string{held}})
		n.after(time.Minute)
		n.reports("Bound " + held)
	})
}

func TestReleaseFindsAnAddressThatNoNodeKnows(t *testing.T) {
	inLAN(t, func(n *lan) {
		n.ask(Request{Action: network.ReleaseLease})
		n.after(23 * time.Second)
		n.reports("NoServer")
		n.serve(&server{free: []string{"203.0.113.1"}})
		n.after(24 * time.Second)
		n.reports("OfferDeclined")
		n.serve(&server{leased: mine, free: []string{mine}})
		n.sends(time.Hour, "DISCOVER", "RELEASE "+mine)
		n.reports("Released")
	})
}

func TestNodeThatAssistsTakesNoOtherAddress(t *testing.T) {
	inLAN(t, func(n *lan) {
		n.serve(&server{free: []string{another}, authoritative: true})
		n.ask(Request{Action: network.RenewLease, Addr: addr(mine)})
		if sent := slices.Compact(n.after(time.Minute)); !slices.Equal(sent, []string{"REQUEST " + mine}) {
			t.Errorf("it sent %q", sent)
		}
	})
}

func TestAddressOfAnotherHostIsReplaced(t *testing.T) {
	inLAN(t, func(n *lan) {
		n.serve(&server{leased: mine, free: []string{mine, another}})
		n.ask(Request{Addr: addr(mine), Declined: addr(mine)})
		n.after(10 * time.Second)
		n.reports("Bound " + another)
	})
}

func TestRefusedRequestStartsAgain(t *testing.T) {
	for refusals, want := range map[int]string{maxRounds - 1: "Bound", 1 << 30: "RequestRefused"} {
		inLAN(t, func(n *lan) {
			n.serve(&server{free: []string{mine}, refusals: refusals})
			n.ask(Request{})
			n.after(3 * time.Second)
			n.reports(want)
		})
	}
}

func TestServerCannotSetTheRate(t *testing.T) {
	for lease, want := range map[time.Duration]int{0: 1800, time.Second: 1800, (1<<32 - 1) * time.Second: 12} {
		inLAN(t, func(n *lan) {
			n.serve(&server{leased: mine, options: []dhcpv4.Option{dhcpv4.OptIPAddressLeaseTime(lease)}})
			n.ask(Request{Addr: addr(mine)})
			if sent := len(n.after(time.Hour - time.Second)); sent != want {
				t.Errorf("a lease of %v is renewed %d times in an hour, want %d", lease, sent, want)
			}
		})
	}
}

// Whatever a server answers, the client neither fails nor floods, and takes only a usable address.
func FuzzServer(f *testing.F) {
	request := newMessage(dhcpv4.MessageTypeDiscover, leaseMAC)
	offer := (&server{free: []string{mine}, options: []dhcpv4.Option{dhcpv4.OptDomainName("lan")}}).answer(request, nil)
	seed := frameFrom(offer)
	for _, kind := range []dhcpv4.MessageType{dhcpv4.MessageTypeAck, dhcpv4.MessageTypeNak} {
		offer.UpdateOption(dhcpv4.OptMessageType(kind))
		f.Add(seed, frameFrom(offer), kind == dhcpv4.MessageTypeNak)
	}
	f.Fuzz(func(t *testing.T, first, second []byte, holds bool) {
		inLAN(t, func(n *lan) {
			n.server = func(m *dhcpv4.DHCPv4) (frames [][]byte) {
				for _, frame := range [][]byte{slices.Clone(first), slices.Clone(second)} {
					if id := ethernetLen + ipv4Len + udpLen + 4; len(frame) > id {
						copy(frame[id:], m.TransactionID[:]) // else nearly all would be ignored
					}
					frames = append(frames, frame)
				}
				return frames
			}
			r := Request{}
			if holds {
				r.Addr = addr(another)
			}
			n.ask(r)
			if sent := n.after(time.Minute); len(sent) > 150 {
				n.t.Errorf("%d messages were sent in a minute", len(sent))
			}
			got := n.Results()[leaseMAC]
			reserved := []string{"192.0.2.0", "192.0.2.1", "192.0.2.11", "192.0.2.12", "192.0.2.255"}
			usable := eth0.Subnets[0].Contains(got.Addr) && !slices.Contains(reserved, got.Addr.String())
			if got.State == "" || got.State == v1beta1.LeaseBound && !usable || strings.ContainsAny(got.Domain, " \n\"") {
				n.t.Errorf("the result is %+v", got)
			}
		})
	})
}
