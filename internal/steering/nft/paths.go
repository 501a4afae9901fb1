package nft

import (
	"errors"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/netfilter"
	"heraldlb.io/herald/internal/ruleset"
	"heraldlb.io/herald/internal/steering"
	"heraldlb.io/herald/internal/steering/rules"
)

// pathTries is how many probes a path gets in one round. Together, they wait until the kernel has repeated the first (see try).
const pathTries = 4

// ProbePaths probes some of a Table's paths at once, and returns those on which nothing comes back. Like Probe, it takes a second
// then, and can run at the same time as other methods.
func (d *Driver) ProbePaths(t steering.Table, paths []steering.Path) (lost []steering.Path, err error) {
	priorities := d.priorities.Load()
	if priorities == nil {
		return nil, errors.New("there are no rules to test yet")
	}
	r := pathRound{waiting: map[steering.Path]prober{}, sent: map[prober]map[string]steering.Path{}, answered: map[prober][]string{}}
	defer r.close()
	for _, addr := range t.ProbeAddresses() {
		p := prober{d.name(), addr}
		others := len(r.waiting)
		for _, path := range paths {
			if _, exists := (*priorities)[path]; exists && path.IPv4 == addr.Is4() {
				r.waiting[path] = p
			}
		}
		if len(r.waiting) == others {
			continue
		}
		if r.answered[p], err = netfilter.Keys(p.ipTable(), rules.ProbeAnswers); err != nil {
			return nil, err
		}
	}
	for range pathTries {
		for path := range r.waiting {
			if err := r.send(path, (*priorities)[path]); err != nil {
				return nil, err
			}
		}
		if all, err := waitFor(r.readAnswers); all || err != nil {
			return nil, err
		}
	}
	return slices.Collect(maps.Keys(r.waiting)), nil
}

// Asks reports whether the kernel's tables know the node of a path, and do not skip it. They may be those of an earlier process.
func (d *Driver) Asks(path steering.Path) bool {
	table := ruleset.Table{Family: familyOf(path.IPv4), Name: d.name()}
	knows, _ := netfilter.HasChain(table, rules.PeerChain(path.Node)) // Apply reports errors
	skips, _ := netfilter.HasChain(table, rules.SkipChain(path.Node))
	return knows && !skips
}

// pathRound is a round of probes. Their source ports tell them apart.
type pathRound struct {
	waiting map[steering.Path]prober
	sent    map[prober]map[string]steering.Path // by their keys in rules.ProbeAnswers
	// answered are the keys that earlier rounds have left there. A probe that happens to get such a port proves nothing.
	answered map[prober][]string
	sockets  []int
}

func (r *pathRound) send(path steering.Path, priority uint32) error {
	p := r.waiting[path]
	socket, err := p.send(rules.HolderPort(p.name), priority)
	if errors.Is(err, errNoRoute) {
		delete(r.waiting, path)
		return nil
	}
	if err != nil {
		return err
	}
	r.sockets = append(r.sockets, socket)
	if r.sent[p] == nil {
		r.sent[p] = map[string]steering.Path{}
	}
	port, err := sourcePort(socket)
	if err != nil {
		return err
	}
	key := ruleset.Uint16(port).Bytes
	if slices.Contains(r.answered[p], key) {
		return r.send(path, priority) // the socket stays open, so the next one gets another port
	}
	r.sent[p][key] = path
	return nil
}

// readAnswers reports whether a probe has come back on each path.
func (r *pathRound) readAnswers() (all bool, err error) {
	for p, paths := range r.sent {
		keys, err := netfilter.Keys(p.ipTable(), rules.ProbeAnswers)
		if err != nil {
			return false, err
		}
		for _, key := range keys {
			delete(r.waiting, paths[key])
		}
	}
	return len(r.waiting) == 0, nil
}

func (r *pathRound) close() {
	for _, socket := range r.sockets {
		unix.Close(socket)
	}
}
