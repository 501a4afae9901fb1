// Package clients limits what clients can cost a server before they are authenticated. It works on each operating system.
package clients

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// Budget limits the work for clients that are not authenticated yet. Its methods can be called concurrently.
//
// It never refuses a newcomer, or whoever holds all places would lock the others out. If a limit is exceeded, it ends work
// of the address that uses the most. A client with one address therefore displaces only itself. One with many addresses
// displaces the oldest work, and honest work is short.
type Budget struct {
	// Places is how many shares there can be at once.
	Places int
	// Bytes is how much all shares can hold together.
	Bytes int

	mu     sync.Mutex
	shares []*Share // the oldest first
	held   int      // bytes
}

// Share is the part of a Budget that one connection or request uses.
type Share struct {
	budget *Budget
	client netip.Addr
	end    func()

	held int // bytes
	left bool
}

// Join adds a share for a client. The Budget calls end if it displaces the share. The caller must call Leave in any case.
func (b *Budget) Join(client netip.Addr, end func()) *Share {
	s := &Share{budget: b, client: client, end: end}
	b.change(func() { b.shares = append(b.shares, s) })
	return s
}

// Leave returns the share to its Budget. Further calls have no effect.
func (s *Share) Leave() { s.budget.change(s.remove) }

// add counts bytes that the share holds.
func (s *Share) add(bytes int) { s.budget.change(func() { s.hold(s.held + bytes) }) }

// release returns all bytes of the share.
func (s *Share) release() { s.budget.change(func() { s.hold(0) }) }

// hold sets the bytes of the share. The Budget's lock must be held.
func (s *Share) hold(bytes int) {
	if !s.left {
		s.budget.held += bytes - s.held
		s.held = bytes
	}
}

// remove takes the share out of its Budget, whose lock must be held.
func (s *Share) remove() {
	s.hold(0)
	s.left = true
	s.budget.shares = slices.DeleteFunc(s.budget.shares, func(other *Share) bool { return other == s })
}

// change calls a function with the lock, and then displaces shares until the limits hold.
func (b *Budget) change(f func()) {
	var displaced []*Share
	displace := func(weight func(*Share) int) {
		s := b.heaviest(weight)
		s.remove()
		displaced = append(displaced, s)
	}
	b.mu.Lock()
	f()
	for len(b.shares) > b.Places {
		displace(func(*Share) int { return 1 })
	}
	for b.held > b.Bytes {
		displace(func(s *Share) int { return s.held })
	}
	b.mu.Unlock()
	for _, s := range displaced {
		s.end()
	}
}

// heaviest returns the heaviest share of the client whose shares weigh most. Of equal ones, it returns the oldest.
func (b *Budget) heaviest(weight func(*Share) int) *Share {
	total := make(map[netip.Addr]int, len(b.shares))
	for _, s := range b.shares {
		total[s.client] += weight(s)
	}
	found := b.shares[0]
	for _, s := range b.shares {
		if total[s.client] > total[found.client] || s.client == found.client && weight(s) > weight(found) {
			found = s
		}
	}
	return found
}

// Admit gives a connection a share, and closes it if that is displaced. The share holds the bytes that were read since the
// last write, because a server keeps a request until it answers.
func (b *Budget) Admit(conn net.Conn) net.Conn {
	return &admitted{conn, b.Join(Host(conn.RemoteAddr().String()), func() { conn.Close() })}
}

type admitted struct {
	net.Conn
	share *Share
}

func (c *admitted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.share.add(n)
	return n, err
}

func (c *admitted) Write(b []byte) (int, error) {
	c.share.release()
	return c.Conn.Write(b)
}

func (c *admitted) Close() error {
	c.share.Leave()
	return c.Conn.Close()
}

// Host returns the address of "address:port" without a zone, or the zero Addr for any other text.
func Host(addrPort string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(addrPort)
	return parsed.Addr().Unmap().WithZone("")
}
