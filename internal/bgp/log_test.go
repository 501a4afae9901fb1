package bgp

import (
	"strings"
	"testing"

	wire "github.com/osrg/gobgp/v4/pkg/packet/bgp"
)

func TestLastErrorSaysWhatToDo(t *testing.T) {
	tooMany := describeNotification(wire.BGP_ERROR_CEASE, wire.BGP_ERROR_SUB_MAXIMUM_NUMBER_OF_PREFIXES_REACHED, "")
	for got, want := range map[string]string{
		describeConnectError("dial tcp 192.0.2.1:179: connect: connection refused"): "start BGP on the router",
		describeConnectError("dial tcp 192.0.2.1:179: i/o timeout"):                 "the passwords of the two sides differ",
		tooMany: "raise the router's prefix limit",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q does not say %q", got, want)
		}
	}
}
