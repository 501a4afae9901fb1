package bgp

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"
)

// logHandler receives GoBGP's log messages. This package logs what matters itself, with the peer's name, and passes on
// the rest for debugging. Only GoBGP's log says why a connection failed, and what a NOTIFICATION message contained.
type logHandler struct {
	logger   log.Logger
	sessions *sessions
	peer     string // the address of the neighbor that the messages are about, if any
}

// Messages of GoBGP that are evaluated.
const (
	connectFailed        = "failed to connect"
	notificationSent     = "sent notification"
	notificationReceived = "received notification"
)

// Enabled implements slog.Handler.
func (l logHandler) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (l logHandler) Handle(_ context.Context, r slog.Record) error {
	if r.Level < slog.LevelInfo && r.Message != connectFailed {
		return nil // there is one for each BGP message
	}
	kv := []any{"msg", r.Message, "from", "gobgp"}
	if l.peer != "" {
		kv = append(kv, "address", l.peer)
	}
	attrs := map[string]slog.Value{}
	r.Attrs(func(a slog.Attr) bool {
		attrs[a.Key] = a.Value
		kv = append(kv, a.Key, a.Value.String())
		return true
	})
	switch r.Message {
	case connectFailed:
		l.sessions.setConnectError(l.peer, "cannot connect to the router: "+describeConnectError(attrs["Error"].String()))
	case notificationSent:
		code, subcode, text := notification(attrs)
		why, byBFD := strings.CutPrefix(text, reasonBFD)
		switch {
		case code == wire.BGP_ERROR_FSM_ERROR: // which only means that the router sent another message instead of OPEN
		case byBFD:
			l.sessions.recordError(l.peer, "BFD found the path to the router broken: "+why, always)
		default:
			l.sessions.recordError(l.peer, "notification sent to the router: "+describeNotification(code, subcode, text), always)
		}
	case notificationReceived:
		code, subcode, text := notification(attrs)
		from, _ := netip.ParseAddr(l.peer) // otherwise, no session has this address
		l.sessions.recordError(l.peer, describeReceived(from, code, subcode, text), always)
	}
	return level.Debug(l.logger).Log(kv...)
}

// describeConnectError adds the likely reasons to an error, of which GoBGP logs only the text.
func describeConnectError(err string) string {
	switch {
	case strings.HasSuffix(err, "timeout"): // hosts drop packets with a wrong TCP MD5 password
		return "no answer: packets are dropped on the path, or the passwords of the two sides differ (" + err + ")"
	case strings.HasSuffix(err, "connection refused"):
		return err + ": start BGP on the router, and add the nodes as neighbors"
	}
	return err
}

// notification returns the content of a NOTIFICATION message from the attributes of its log message.
func notification(attrs map[string]slog.Value) (code, subcode uint8, text string) {
	number := func(key string) uint8 {
		if v := attrs[key]; v.Kind() == slog.KindInt64 {
			return uint8(v.Int64())
		}
		return 0
	}
	if v := attrs["Communicated-Reason"]; v.Kind() == slog.KindString {
		text = v.String()
	}
	return number("Code"), number("Subcode"), text
}

// WithAttrs implements slog.Handler.
func (l logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "Key" {
			l.peer = a.Value.String()
		}
	}
	return l
}

// WithGroup implements slog.Handler.
func (l logHandler) WithGroup(string) slog.Handler { return l }
