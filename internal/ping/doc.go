// Package ping answers ICMP echo requests (RFC 792, RFC 4443) for the addresses of Services. The kernel does not answer
// them, because no interface has these addresses and the service path translates only the Service's ports. However,
// users try ping first.
//
// The package owns one packet socket per interface while there are addresses. A reply leaves through the interface of
// its request, to the neighbor that sent it. The package must never answer where the kernel does. It cannot hide
// requests from the kernel, which forwards them or reports an error to the sender. The steering container does that.
// docs/layer2.md describes what users see without it.
package ping
