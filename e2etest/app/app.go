// Package app defines the test application's ports, its answers and its manifests. The application, tests, benchmarks
// and the demo share it.
//
// It opens no sockets. Command testapp contains the servers, and package probe the clients.
package app

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// Ports of the application, over IPv4 and IPv6.
const (
	// At HTTPPort, GET / answers an Answer, and CONNECT opens a connection from the pod. /get?url= sends a request to another
	// server, and the pod does not end during /linger. The other paths are /stream, /download, /ws, /healthz, /readyz and /ready.
	HTTPPort   = 8080
	EchoPort   = 7000 // TCP: an Answer's line, then echo; UDP: an Answer's line and the payload
	StreamPort = 7001 // TCP: an Answer's line, then a counter line, by default every 20 ms
	GRPCPort   = 9000 // grpc.health.v1.Health
)

// NetworkHeader of a CONNECT request is tcp, the default, or udp.
const NetworkHeader = "Network"

// Headers of every HTTP response, including the WebSocket handshake.
const (
	NodeHeader = "Herald-Node"
	PodHeader  = "Herald-Pod"
)

// Answer names the pod that answered, and the addresses of the connection. It is the body of HTTP responses, and the
// first line on the other ports.
type Answer struct {
	Node          string `json:"node"`
	Pod           string `json:"pod"`
	ClientAddress string `json:"clientAddress"` // address:port, as seen by the pod
	ServerAddress string `json:"serverAddress"` // address:port to which the client connected; for UDP, the address of the listener
	Protocol      string `json:"protocol"`      // HTTP/1.1, TCP, UDP
}

// Line returns the answer as one line of JSON.
func (a Answer) Line() []byte {
	line, err := json.Marshal(a)
	if err != nil {
		panic(err) // strings always marshal
	}
	return append(line, '\n')
}

// ParseAnswer parses the first line of an answer and returns the rest.
func ParseAnswer(b []byte) (a Answer, rest []byte, err error) {
	line, rest, _ := bytes.Cut(b, []byte("\n"))
	if err := json.Unmarshal(line, &a); err != nil {
		return Answer{}, nil, fmt.Errorf("answer %.60q is not the test application's: %w", line, err)
	}
	return a, rest, nil
}
