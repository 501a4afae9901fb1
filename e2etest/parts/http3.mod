// A client for HTTP/3.
module heraldlb.io/herald/e2etest/parts/http3

go 1.26.0

require github.com/quic-go/quic-go v0.60.0

require (
	github.com/quic-go/qpack v0.6.0 // indirect
	golang.org/x/crypto v0.58.0 // indirect
	golang.org/x/net v0.62.0 // indirect
	golang.org/x/sys v0.49.0 // indirect
	golang.org/x/text v0.43.0 // indirect
)

tool heraldlb.io/herald/e2etest/parts/http3
