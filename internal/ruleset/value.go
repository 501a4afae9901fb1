package ruleset

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// Value is a constant.
type Value struct {
	Text  string // as nft prints it
	Bytes string // as the kernel compares it
}

func (v Value) String() string { return v.Text }

// Protocols and other constants with a name.
var (
	ProtocolIPv4 = Value{"ip", "\x08\x00"}
	ProtocolIPv6 = Value{"ip6", "\x86\xdd"}

	TCP    = Value{"tcp", "\x06"}
	UDP    = Value{"udp", "\x11"}
	SCTP   = Value{"sctp", "\x84"}
	ICMP   = Value{"icmp", "\x01"}
	ICMPv6 = Value{"ipv6-icmp", "\x3a"}

	EchoRequest   = Value{"echo-request", "\x08"}
	EchoRequestV6 = Value{"echo-request", "\x80"}
	EchoReply     = Value{"echo-reply", "\x00"} // RFC 792
	EchoReplyV6   = Value{"echo-reply", "\x81"} // RFC 4443

	SYN    = Value{"syn", "\x02"}
	ACK    = Value{"ack", "\x10"}
	SYNACK = Value{"syn,ack", "\x12"}

	Invalid              = Value{"invalid", hostOrder(1)}
	Established          = Value{"established", hostOrder(2)}
	New                  = Value{"new", hostOrder(8)}
	EstablishedOrNew     = Value{"established,new", hostOrder(2 | 8)}
	InvalidOrNew         = Value{"invalid,new", hostOrder(1 | 8)}
	InvalidOrEstablished = Value{"invalid,established", hostOrder(1 | 2)}
	Reply                = Value{"reply", "\x01"}

	// Assured is the Status of a flow that has gone on after its first reply. Confirmed is that of all packets but the first.
	Assured, Confirmed = Value{"assured", hostOrder(4)}, Value{"confirmed", hostOrder(8)}

	ThisHost = Value{"host", "\x00"}
	Missing  = Value{"missing", "\x00"}
	ethernet = Value{"ether", string(binary.NativeEndian.AppendUint16(nil, 1))}
)

func hostOrder(n uint32) string { return string(binary.NativeEndian.AppendUint32(nil, n)) }

// Uint8 returns a number of one byte, such as a TTL.
func Uint8(n uint8) Value { return Value{strconv.Itoa(int(n)), string([]byte{n})} }

// Uint16 returns a number of two bytes in a header, such as a port.
func Uint16(n uint16) Value {
	return Value{strconv.Itoa(int(n)), string(binary.BigEndian.AppendUint16(nil, n))}
}

// Uint32 returns a number in network byte order.
func Uint32(n uint32) Value {
	return Value{strconv.FormatUint(uint64(n), 10), string(binary.BigEndian.AppendUint32(nil, n))}
}

// Range returns the numbers from first to last, as a key in a set with Ranges. Its Bytes are those of both numbers.
func Range(first, last uint16) Value {
	return Value{fmt.Sprintf("%d-%d", first, last), Uint16(first).Bytes + Uint16(last).Bytes}
}

// Number returns a result of Hash or Random.
func Number(n int) Value { return Value{strconv.Itoa(n), hostOrder(uint32(n))} }

// Address returns an IP address.
func Address(a netip.Addr) Value { return Value{a.String(), string(a.AsSlice())} }

// MAC returns a MAC address for the field EtherSource.
func MAC(mac [6]byte) Value {
	return Value{strings.ReplaceAll(fmt.Sprintf("% x", mac), " ", ":"), string(mac[:])}
}

// Raw returns the bytes of a field without a name, which nft prints as a hexadecimal number.
func Raw(b ...byte) Value { return Value{fmt.Sprintf("%#x", new(big.Int).SetBytes(b)), string(b)} }

// Class returns the priority of a packet. nft prints it as a traffic class.
func Class(priority uint32) Value {
	if priority == 0 {
		return Value{"none", hostOrder(0)}
	}
	return Value{fmt.Sprintf("%x:%x", priority>>16, priority&0xffff), hostOrder(priority)}
}

// Time returns a point in time. nft prints it in whole seconds, and in its own time zone.
func Time(t time.Time) Value {
	return Value{strconv.Quote(t.UTC().Format(time.DateTime)), string(binary.NativeEndian.AppendUint64(nil, uint64(t.UnixNano())))}
}

// MaxDuration is the longest Duration, because the kernel counts milliseconds in 32 bits.
const MaxDuration = math.MaxUint32 * time.Millisecond

// Duration returns a value for the field Expiration.
func Duration(d time.Duration) Value {
	return Value{durationText(d), hostOrder(uint32(d.Milliseconds()))}
}

// durationText returns a positive duration as nft prints it.
func durationText(d time.Duration) (text string) {
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}, {"ms", time.Millisecond}} {
		if d >= unit.length {
			text += fmt.Sprintf("%d%s", d/unit.length, unit.name)
			d %= unit.length
		}
	}
	return text
}

// Name returns the name or the kind of an interface.
func Name(name string) Value {
	padded := make([]byte, interfaceName.Size)
	copy(padded, name)
	return Value{strconv.Quote(name), string(padded)}
}

// Pair returns the value for a key of two parts. The kernel pads each to a multiple of four bytes.
func Pair(first, second Value) Value {
	padded := func(v Value) string { return v.Bytes + "\x00\x00\x00"[:-len(v.Bytes)&3] }
	return Value{first.Text + " . " + second.Text, padded(first) + padded(second)}
}

// Interface is a network interface.
type Interface struct {
	Name  string
	Index int
}

// Loopback is the loopback interface. It has the same index in each network namespace.
var Loopback = Interface{"lo", 1}

// Value returns the value for the fields InputInterface and OutputInterface.
func (i Interface) Value() Value { return Value{strconv.Quote(i.Name), hostOrder(uint32(i.Index))} }
