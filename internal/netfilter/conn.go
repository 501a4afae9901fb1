package netfilter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"heraldlb.io/herald/internal/ruleset"
)

// bufferSize is the limit for a transaction, which must be sent at once.
const bufferSize = 64 << 20

// answerTimeout limits each wait for the kernel. The kernel answers while it reads a request, so this only ends the wait for an
// answer that never comes. Tests shorten it.
var answerTimeout = 3 * time.Second

// dial opens a socket. Tests replace it.
var dial = func() (*netlink.Conn, error) {
	socket, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(socket.SetWriteBuffer(bufferSize), socket.SetReadBuffer(bufferSize)); err != nil {
		socket.Close()
		return nil, err
	}
	return socket, nil
}

// conn is a connection to nftables. It opens its socket when it needs one.
type conn struct{ socket *netlink.Conn }

// open returns the socket with a new deadline.
func (c *conn) open() (_ *netlink.Conn, err error) {
	if c.socket == nil {
		if c.socket, err = dial(); err != nil {
			return nil, fmt.Errorf("nftables: %w", err)
		}
	}
	return c.socket, c.socket.SetDeadline(time.Now().Add(answerTimeout))
}

func (c *conn) close() {
	if c.socket != nil {
		c.socket.Close()
		c.socket = nil
	}
}

// refusal is the error for a transaction that the kernel has refused.
type refusal struct {
	subject fmt.Stringer // what the message was about; nil if the kernel has refused the transaction as a whole
	err     error
}

func (r refusal) Unwrap() error { return r.err }

func (r refusal) Error() string {
	switch {
	case r.subject == nil:
		return fmt.Sprintf("the kernel refuses the transaction: %v", r.err)
	case errors.Is(r.err, unix.ENOENT):
		return fmt.Sprintf("the kernel refuses %s, probably because it lacks a module: %v", r.subject, r.err)
	}
	return fmt.Sprintf("the kernel refuses %s: %v", r.subject, r.err)
}

// commit sends a batch as one transaction. Only its last message is acknowledged. Errors come before that, and only the first
// one is read, because the others follow from it.
func (c *conn) commit(b *batch) error {
	if b.err != nil || len(b.messages) == 0 {
		return b.err
	}
	socket, err := c.open()
	if err != nil {
		return err
	}
	frame := func(kind netlink.HeaderType) netlink.Message {
		header := []byte{unix.AF_UNSPEC, unix.NFNETLINK_V0, 0, unix.NFNL_SUBSYS_NFTABLES}
		return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request}, Data: header}
	}
	b.messages[len(b.messages)-1].Header.Flags |= netlink.Acknowledge
	all := append([]netlink.Message{frame(unix.NFNL_MSG_BATCH_BEGIN)}, b.messages...)
	sent, err := socket.SendMessages(append(all, frame(unix.NFNL_MSG_BATCH_END)))
	if err != nil {
		return err
	}
	if _, err = c.open(); err == nil { // the kernel may have worked for longer than the deadline
		_, err = socket.Receive()
	}
	var failed *netlink.OpError
	var errno unix.Errno
	if !errors.As(err, &failed) || !errors.As(err, &errno) {
		return err
	}
	c.close() // with the other errors
	for i, subject := range b.subjects {
		if sent[i+1].Header.Sequence == failed.Sequence {
			return refusal{subject, errno}
		}
	}
	return refusal{err: errno}
}

// answer is a message of the kernel: its attributes by their types.
type answer map[uint16][]byte

func parseAnswer(data []byte) (answer, error) {
	list, err := netlink.UnmarshalAttributes(data)
	out := answer{}
	for _, a := range list {
		out[a.Type&^unix.NLA_F_NESTED] = a.Data
	}
	return out, err
}

func (a answer) text(kind uint16) string { return unix.ByteSliceToString(a[kind]) }

// number returns an attribute of four or eight bytes, or 0.
func (a answer) number(kind uint16) uint64 {
	switch data := a[kind]; len(data) {
	case 4:
		return uint64(binary.BigEndian.Uint32(data))
	case 8:
		return binary.BigEndian.Uint64(data)
	}
	return 0
}

// get sends a request about a table, and returns the answers about this table.
func (c *conn) get(kind int, flags netlink.HeaderFlags, t ruleset.Table, encode func(*attributes)) ([]answer, error) {
	request, err := newMessage(kind, flags, t, encode)
	if err != nil {
		return nil, err
	}
	socket, err := c.open()
	if err != nil {
		return nil, err
	}
	messages, err := socket.Execute(request)
	if err != nil {
		return nil, err
	}
	var out []answer
	for _, m := range messages {
		a, err := parseAnswer(m.Data[min(headerSize, len(m.Data)):])
		if err != nil {
			return nil, err
		}
		if a.text(attributeTable) == t.Name { // the kernel lists the chains of all tables
			out = append(out, a)
		}
	}
	return out, nil
}
