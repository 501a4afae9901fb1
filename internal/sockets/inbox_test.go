package sockets

import (
	"fmt"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"heraldlb.io/herald/e2etest/wait"
)

func TestMessageIsUnreadUntilItWasHandled(t *testing.T) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	inbox := NewInbox(raw)
	becomes := func(want bool, when string) {
		t.Helper()
		wait.For(t, fmt.Sprintf("%s, Unread returns %t", when, want), func() bool { return inbox.Unread() == want })
	}
	buf := make([]byte, 10)
	next := inbox.Receiver(func(fd int) error {
		_, err := unix.Read(fd, buf)
		return err
	})
	if inbox.Unread() {
		t.Error("something is unread before anything was sent")
	}
	if _, err := conn.WriteTo([]byte("hello"), conn.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	becomes(true, "after a message was sent")
	if err := next(); err != nil || string(buf[:5]) != "hello" {
		t.Fatalf("received %q, %v", buf, err)
	}
	if !inbox.Unread() {
		t.Error("a message counts as read before it was handled")
	}
	closed := make(chan error)
	go func() { closed <- next() }()
	becomes(false, "while it waits for the next message")
	conn.Close()
	if err := <-closed; err == nil {
		t.Error("a closed socket returns no error")
	}
}
