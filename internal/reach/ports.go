package reach

import "heraldlb.io/herald/api/v1beta1"

const (
	// mostPorts limits the TCP ports of a Service that are tried. One for FTP or for calls can have hundreds.
	mostPorts = 8
	// searchFlows is how many connections go to each of the other ports after one has refused.
	searchFlows = 3
)

// Ports are the ports of a Service that are tried.
type Ports struct {
	TCP  [mostPorts]uint16 // filled up with zeros
	Left bool              // the Service has further ports, of any protocol
}

// PortsOf returns the Ports of a Service with these TCP ports, and this number of ports in total.
func PortsOf(tcp []uint16, total int) (p Ports) {
	p.Left = copy(p.TCP[:], tcp) < total
	return p
}

// Any reports whether there is a port to try.
func (p Ports) Any() bool { return p.TCP[0] != 0 }

// tryOtherPorts tries the other ports of the targets that have refused all connections. It replaces their port and
// their result with those of the first one that answers.
func (p *Prober) tryOtherPorts(link string, trials []trial, targets []Target, results []Result) error {
	var others []Target
	var of []int // indices of targets
	for i, t := range targets {
		if verdictOf(results[i]) != v1beta1.ResultRefused {
			continue
		}
		for _, port := range trials[i].ports.TCP {
			if port != 0 && port != targets[i].Port {
				t.Port, t.Flows = port, searchFlows
				others, of = append(others, t), append(of, i)
			}
		}
	}
	if len(others) == 0 {
		return nil
	}
	found, err := p.connectAll(link, others)
	for j, r := range found {
		if i := of[j]; r.Answered > 0 && results[i].Answered == 0 {
			targets[i].Port, results[i] = others[j].Port, r
		}
	}
	return err
}
