package planner

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cluster"
	"heraldlb.io/herald/internal/cluster/clustertest"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/election"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/planner/owner"
	"heraldlb.io/herald/internal/planner/plannertest"
)

// The objects of packages plannertest and clustertest, by short names.
var (
	pool          = plannertest.Pool
	advertisement = plannertest.Advertisement
	mustConfig    = plannertest.Config
	on            = plannertest.On
	alive         = plannertest.Alive
	key           = plannertest.Key
	anywhere      = clustertest.Anywhere
	local         = clustertest.Local
)

// news is a cluster with the pool 192.0.2.0/24, these Services and these nodes.
func news(t *testing.T, services map[types.NamespacedName]cluster.Service, names ...string) cluster.News {
	n := cluster.News{Nodes: map[string]cluster.Node{}, Services: services,
		Config: mustConfig(t, []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")}, advertisement("all", v1beta1.L2AdvertisementSpec{}))}
	for _, name := range names {
		n.Nodes[name] = cluster.Node{Name: name}
	}
	return n
}

// The speakers do what a Survey predicts.
func TestSurveyPredictsTheOwners(t *testing.T) {
	eth0 := on("eth0", "192.0.2.0/24")
	n1, n2, n3 := alive("n1", eth0), alive("n2", eth0), alive("n3", eth0)
	scene := Scene{
		News:    news(t, map[types.NamespacedName]cluster.Service{}, "n1", "n2", "n3"),
		Members: []network.Member{n1, n2, n3}, Claims: map[netip.Addr]string{},
	}
	states, speakers, now := clustertest.NewStates("n1", "n2", "n3"), map[string]*owner.Planner{}, time.Unix(0, 0)
	for name, state := range states {
		speakers[name] = owner.New(state)
		speakers[name].SetJoined(true)
	}
	states.SetConfig(scene.Config)
	states.SetNodes(scene.Nodes)
	states.SetMembers(n1, n2, n3)
	for i := range 60 {
		name, svc := fmt.Sprint(i), anywhere(fmt.Sprintf("192.0.2.%d", i))
		scene.Services[key(name)] = svc
		states.SetService(name, svc)
	}
	same := func(when string) (owners map[string]int) {
		t.Helper()
		for range 50 { // they exchange their claims
			now = now.Add(100 * time.Millisecond)
			for _, m := range scene.Members {
				speakers[m.Node].Changed(states[m.Node].Update(now))
				claims := speakers[m.Node].Step(now, owner.Facts{}).Claims
				for _, other := range speakers {
					other.SetClaims(claims, now)
				}
			}
		}
		owners = map[string]int{}
		for _, o := range Survey(scene) {
			d := speakers["n1"].Decision(o.Addr)
			if d.Owner != o.Owner || o.Owner == "" || !slices.Equal(d.Services, o.Services) {
				t.Fatalf("%s: %s of %v was expected at %q and is at %q", when, o.Addr, o.Services, o.Owner, d.Owner)
			}
			scene.Claims[o.Addr] = o.Owner
			owners[o.Owner]++
		}
		return owners
	}
	if same("at first")["n2"] == 0 {
		t.Fatal("n2 owns nothing")
	}

	scene.Nodes["n3"] = cluster.Node{Name: "n3", Draining: true}
	states.SetNodes(scene.Nodes)
	same("n3 is drained")

	scene.Members = []network.Member{n1, n3}
	states.SetMembers(n1, n3)
	if owners := same("n2 is dead"); owners["n2"] > 0 || owners["n1"] == 0 {
		t.Errorf("the owners are %v", owners)
	}
}

// All pods are on n1. Of the Services that share an address, one has policy Local and the other Cluster, as for an
// ingress controller with HTTP/3.
func TestSharedAddressIsOwnedByNodeThatServesAllServices(t *testing.T) {
	scene := Scene{
		News:    news(t, map[types.NamespacedName]cluster.Service{}, "n1", "n2"),
		Members: []network.Member{alive("n1", on("eth0", "192.0.2.0/24")), alive("n2", on("eth0", "192.0.2.0/24"))},
		Claims:  map[netip.Addr]string{},
	}
	for i := range 40 { // whatever the ranks are
		addr := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
		scene.Services[key(fmt.Sprint("tcp", i))] = local("n1", addr.String())
		scene.Services[key(fmt.Sprint("udp", i))] = anywhere(addr.String())
		if i%2 == 0 {
			scene.Claims[addr] = "n2" // since before there was a pod on n1
		}
	}
	for _, o := range Survey(scene) {
		if o.Owner != "n1" || o.Verdicts[1].Reason != election.PartialEndpoints || owner.Because(o.Verdicts[1].Reason) == "" {
			t.Errorf("%s of %v is owned by %q, and the verdicts are %v", o.Addr, o.Services, o.Owner, o.Verdicts)
		}
	}
}

func TestSurveyReturnsVerdictsAndRoutes(t *testing.T) {
	asn := int64(64512)
	cfg, problems := config.New(config.Resources{
		Pools:            []*v1beta1.IPAddressPool{pool("lan", "192.0.2.0/24")},
		L2Advertisements: []*v1beta1.L2Advertisement{advertisement("all", v1beta1.L2AdvertisementSpec{})},
		BGPAdvertisements: []*v1beta1.BGPAdvertisement{
			named(&v1beta1.BGPAdvertisement{Spec: v1beta1.BGPAdvertisementSpec{Peers: []string{"tor"}}}, "lan"),
		},
		BGPPeers: []*v1beta1.BGPPeer{
			named(&v1beta1.BGPPeer{Spec: v1beta1.BGPPeerSpec{PeerAddress: "192.0.2.254", PeerASN: &asn, MyASN: &asn}}, "tor"),
			named(&v1beta1.BGPPeer{Spec: v1beta1.BGPPeerSpec{PeerAddress: "192.0.2.253", PeerASN: &asn, MyASN: &asn}}, "other"),
		},
	})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	now := news(t, map[types.NamespacedName]cluster.Service{key("shop"): local("n2", "192.0.2.1")}, "n1", "n2", "n3")
	now.Config = cfg
	all := Survey(Scene{
		News:    now,
		Members: []network.Member{alive("n1", on("eth0", "192.0.2.0/24")), alive("n2", on("eth0", "192.0.2.0/24"))},
	})
	if len(all) != 1 {
		t.Fatalf("it returns %v", all)
	}
	o := all[0]
	if o.Pool != "lan" || !slices.Equal(o.L2, []string{"all"}) || !slices.Equal(o.BGP, []string{"lan"}) || o.Owner != "n2" {
		t.Errorf("it returns %+v", o)
	}
	want := []election.Verdict{{Node: "n1", Reason: election.NoEndpoint}, {Node: "n2", Reason: election.Fit}, {Node: "n3", Reason: election.NotAlive}}
	if !slices.Equal(o.Verdicts, want) {
		t.Errorf("the verdicts are %v, want %v", o.Verdicts, want)
	}
	if len(o.Routes) != 1 || o.Routes[0].Node != "n2" || !slices.Equal(o.Routes[0].Peers, []string{"tor"}) {
		t.Errorf("the routes are %v, want n2 to tor alone", o.Routes)
	}
	for _, v := range o.Verdicts {
		if v.Reason != election.Fit && owner.Because(v.Reason) == "" {
			t.Errorf("there are no words for %s", v.Reason)
		}
	}
}

func named[T interface{ SetName(string) }](o T, name string) T {
	o.SetName(name)
	return o
}

// The only node is restarting its speaker, so that no other one can stand in for it.
func TestSurveyOfAnOwnerWithoutStandIn(t *testing.T) {
	away := alive("n1", on("eth0", "192.0.2.0/24"))
	away.Away = true
	got := Survey(Scene{
		News:    news(t, map[types.NamespacedName]cluster.Service{key("shop"): anywhere("192.0.2.100")}, "n1"),
		Members: []network.Member{away},
		Claims:  map[netip.Addr]string{netip.MustParseAddr("192.0.2.100"): "n1"},
	})
	if len(got) != 1 || got[0].Owner != "n1" {
		t.Errorf("the survey is %+v, want n1 as the owner", got)
	}
}
