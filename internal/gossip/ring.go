package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	stdlog "log"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"heraldlb.io/herald/internal/idle"
	"heraldlb.io/herald/internal/network"
	"heraldlb.io/herald/internal/probe"
)

const (
	// openInterval is the time between two attempts to read a missing secret or to bind an address.
	openInterval = time.Second

	// startPatience is how long a member that starts does not log that the secret or the speakers of other nodes are
	// missing. After an installation, all of them start at once, and the controller must create the secret first.
	startPatience = 30 * time.Second

	// leaveTimeout is how long a member that leaves waits until the others are notified.
	leaveTimeout = 500 * time.Millisecond
)

type Config struct {
	// Node is the member's name: the name of its Node.
	Node string
	// Version is the version of this speaker, which other members show. Only the first 32 bytes are sent.
	Version string
	// Bind is the address for UDP and TCP, under which the other members know this one. It must not be the unspecified
	// address. Port 0 selects any free port.
	Bind netip.AddrPort
	// Secret reads the secrets that all members share, one per line. Messages are encrypted with the first one. Secret
	// is called until it succeeds, and then every few seconds. Its error says what is missing.
	Secret func() ([]byte, error)
	// Label separates two clusters that share a network and, by accident, a secret. It has at most [MaxLabel] bytes.
	Label string
	// RestartGrace is how long a member can be away and keep its addresses; zero means [DefaultRestartGrace]. All
	// members must use the same value.
	RestartGrace time.Duration
	// Detection selects how soon a member is considered dead; empty means [DetectFast].
	Detection Detection
	// LastReports returns what the speakers of all nodes have last reported elsewhere, by node. It is called at the start, and
	// only if no other member can say which nodes are unattended. It can be nil.
	LastReports func(context.Context) map[string]Health

	// These are nil outside of tests and simulations. Listen opens the gossip port, and Answers replaces [probe.Answers].
	Listen  func(netip.AddrPort) (Port, error)
	Answers func(within time.Duration, ports ...netip.AddrPort) bool
	Gate    idle.Gate
	// contact replaces the connection to a member in tests without a network.
	contact func(node, addr string) error
}

type Peer struct {
	Node string
	Addr netip.AddrPort

	// Ready reports whether its Node is Ready. Such peers are contacted first.
	Ready bool
}

// Ring is this node's member of the ring. Its methods can be called concurrently, before and during Run. None of them
// waits for the network.
type Ring struct {
	*state
	membership *membership
	absences   *absences
	macs       *macBook
	joiner     *joiner
	udp        udpCheck
	keys       *keychain // used by Run only
	sealed     *seal

	own                                meta // what this member reports, before it is shortened for the others
	servicePathDown, servicePathSilent bool
	healthChanged                      chan struct{}
}

// New returns a member that joins when Run is called.
func New(cfg Config, logger log.Logger, reg prometheus.Registerer) *Ring {
	cfg.RestartGrace = cmp.Or(cfg.RestartGrace, DefaultRestartGrace)
	if cfg.Listen == nil {
		cfg.Listen = listen
	}
	if cfg.Answers == nil {
		cfg.Answers = probe.Answers
	}
	t, instance := profiles[cmp.Or(cfg.Detection, DetectFast)], 1+rand.Uint32N(math.MaxUint32)
	s := &state{
		cfg:      cfg,
		tuning:   t,
		logger:   logger,
		metrics:  newMetrics(reg),
		claims:   newRegisters(),
		outbox:   outbox{ready: make(chan struct{}, 1)},
		changed:  make(chan struct{}, 1),
		members:  map[string]record{},
		notReady: errors.New("gossip: not started"),
	}
	absent := &absences{
		state:  s,
		probes: map[string]*nodeProbe{},
		byNode: map[string]*absence{},
		ended:  map[string]uint32{},
	}
	absent.ctx, absent.stop = context.WithCancel(context.Background())
	macs := &macBook{state: s, byNode: map[string][]network.MAC{}, fresh: map[string]struct{}{}}
	r := &Ring{
		state:    s,
		absences: absent,
		macs:     macs,
		membership: &membership{
			state:      s,
			absences:   absent,
			macs:       macs,
			detector:   detector{self: cfg.Node, instance: instance, tuning: t, peers: map[string]*liveness{}},
			alarms:     falseAlarms{},
			unread:     func() bool { return false },
			compared:   comparison{settle: settleBeats * t.heartbeat, maxPause: t.pushPullInterval},
			differs:    make(chan memberlist.Address, 1),
			broadcasts: make(chan struct{}, 1),
			suspicions: make(chan struct{}, 1),
		},
		joiner: &joiner{
			state:       s,
			absences:    absent,
			wantChanged: make(chan struct{}, 1),
			refused:     map[string]bool{},
			unreachable: map[string]bool{},
		},
		own:           meta{starting: true, version: cfg.Version, instance: instance},
		healthChanged: make(chan struct{}, 1),
	}
	r.updateSelf()
	return r
}

// Want sets the expected members, in any order. It can include this node. Absent ones are contacted until they join or
// are no longer expected. Other members stay in the ring as long as they are alive.
func (r *Ring) Want(peers []Peer) {
	peers = slices.DeleteFunc(append([]Peer{}, peers...), func(p Peer) bool { return p.Node == r.cfg.Node })
	slices.SortFunc(peers, func(x, y Peer) int { return strings.Compare(x.Node, y.Node) })
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.wanted != nil && slices.Equal(r.wanted, peers) {
		return
	}
	r.wanted = peers
	r.absences.forgetUnexpected()
	r.macs.forgetUnexpected()
	r.metrics.wanted.Set(float64(len(peers) + 1))
	idle.Notify(r.joiner.wantChanged)
}

// SetHealth publishes this member's health. The service path is down if h or SetServicePath says so.
func (r *Ring) SetHealth(h Health) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.own.starting || !r.own.Health.Equal(h) {
		r.own.Health, r.own.starting = h, false
		r.publishSelf()
	}
}

// SetServicePath publishes whether this node fails to forward traffic to pods, or perhaps does so for new Services.
func (r *Ring) SetServicePath(down, silent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.servicePathDown != down || r.servicePathSilent != silent {
		r.servicePathDown, r.servicePathSilent = down, silent
		r.publishSelf()
	}
}

// Members returns the members that are alive or away, sorted by name. It includes this node after it has joined. This
// node's health is the one that was sent to the others, so that all members evaluate it alike.
func (r *Ring) Members() []Member {
	members, _ := r.Nodes()
	return members
}

// Nodes returns the Members, and the unattended nodes with their last known interfaces, sorted by name. Both are read at the same
// time, so that a node whose speaker returns is never missing in both.
func (r *Ring) Nodes() (members, unattendedNodes []Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	members = r.absences.list(checking, away)
	for _, m := range r.members {
		if m.Node == r.cfg.Node {
			m.Health, m.Version = r.self.Health, r.self.Version
		}
		if r.absences.of(m.Node) == nil && !m.excerptOnly {
			members = append(members, m.Member)
		}
	}
	slices.SortFunc(members, func(x, y Member) int { return strings.Compare(x.Node, y.Node) })
	return members, r.absences.list(unattended)
}

// Changed receives a value when the results of Members, TakeClaims, TakeMACs or Ready may have changed. Several
// changes can result in one value.
func (r *Ring) Changed() <-chan struct{} { return r.changed }

// Suspected returns the members of which neither the speaker nor the kernel answers, sorted. They may soon be lost, or were lost
// a moment ago.
func (r *Ring) Suspected() (nodes []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.membership.detector.monitored {
		if p.suspected() {
			nodes = append(nodes, p.addr.Name)
		}
	}
	for _, m := range r.absences.list(away) {
		nodes = append(nodes, m.Node)
	}
	slices.Sort(nodes)
	return slices.DeleteFunc(slices.Compact(nodes), r.absences.isUp)
}

// SuspectedChanged receives a value when a member is suspected, or has answered again.
func (r *Ring) SuspectedChanged() <-chan struct{} { return r.membership.suspicions }

// Ready returns nil once this member has joined, each expected peer has joined or was found unreachable, and it has the
// ring's claims. Otherwise, the error says what is missing. A member that is not ready may see no others although they
// exist.
func (r *Ring) Ready() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.notReady
}

// Recheck makes a ready member contact its absent peers, and not be ready until it has. Call it after an outage of this
// node's own network, which may be the reason why the peers are absent. Without absent peers, it has no effect.
func (r *Ring) Recheck() { r.joiner.recheck() }

// Run joins the ring, and leaves it when ctx is done. It waits without limit for a missing secret or address.
func (r *Ring) Run(ctx context.Context) {
	r.setReady(errors.New("gossip: starting"))
	ml := r.open(ctx)
	if ml == nil {
		return
	}
	r.ml.Store(ml)
	r.setReady(errors.New("gossip: waiting to learn which peers there should be"))

	var running sync.WaitGroup
	running.Go(func() { r.sendHealth(ctx, ml) })
	running.Go(func() { r.sendPending(ctx, ml) })
	running.Go(func() { r.exchangeStates(ctx) })
	running.Go(func() { r.membership.run(ctx, r.sealed.send) })
	running.Go(func() { r.flushBroadcasts(ctx, ml) })
	running.Go(func() { r.joiner.run(ctx, r.checkUDP) })
	running.Go(func() { r.keys.follow(ctx, r.state) })
	<-ctx.Done()
	running.Wait()
	r.depart(ml)
	if err := ml.Shutdown(); err != nil {
		level.Warn(r.logger).Log("msg", "gossip did not shut down cleanly", "err", err)
	}
	r.setReady(errors.New("gossip: stopped"))
	r.absences.endAll()
}

// open starts memberlist and retries until that succeeds. It returns nil if ctx is done before.
func (r *Ring) open(ctx context.Context) *memberlist.Memberlist {
	var last string
	started := time.Now()
	for {
		ml, err := r.create()
		if err == nil {
			level.Info(r.logger).Log("msg", "gossip is listening", "addr", ml.LocalNode().Address(), "label", r.cfg.Label)
			return ml
		}
		expected := errors.As(err, &missingSecret{}) && time.Since(started) < startPatience
		if !expected && err.Error() != last {
			last = err.Error()
			level.Error(r.logger).Log("msg", "cannot join gossip; retrying every "+openInterval.String(), "err", err)
		}
		r.setReady(err)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(openInterval):
		}
	}
}

func (r *Ring) create() (*memberlist.Memberlist, error) {
	wanted, err := readKeys(r.cfg.Secret)
	if err != nil {
		return nil, err
	}
	if r.cfg.Bind.Addr().IsUnspecified() || !r.cfg.Bind.IsValid() {
		return nil, fmt.Errorf("gossip cannot listen on %s: set the address at which peers reach this node", r.cfg.Bind)
	}
	if r.keys, err = newKeychain(time.Now(), wanted); err != nil {
		return nil, err
	}
	r.sealed = &seal{keys: r.keys.ring, label: labelPrefix(r.cfg.Label)}
	port, err := r.cfg.Listen(r.cfg.Bind)
	if err != nil {
		return nil, fmt.Errorf("gossip on %s: %w (another address or port: --gossip-bind)", r.cfg.Bind, err)
	}
	r.membership.unread = port.Unread
	transport := newTransport(r, port)
	c := r.tuning.config()
	c.Name = r.cfg.Node
	c.Label = r.cfg.Label
	c.Keyring = r.keys.ring
	c.BindAddr, c.BindPort = r.cfg.Bind.Addr().String(), int(port.Addr().Port())
	c.AdvertiseAddr, c.AdvertisePort = c.BindAddr, c.BindPort
	c.Delegate = delegate{r}
	c.Events = r.membership
	c.Ping = delegate{r}
	c.Logger = stdlog.New(log.NewStdlibAdapter(level.Debug(r.logger)), "", 0) // membership logs what matters
	r.sealed.out = transport
	c.Transport = transport
	ml, err := memberlist.Create(c)
	if err != nil {
		transport.Shutdown()
		return nil, fmt.Errorf("gossip on %s: %w", r.cfg.Bind, err)
	}
	// Not before: if memberlist hears of an earlier member with this name while it creates its own, that one remains dead.
	transport.receive()
	return ml, nil
}
