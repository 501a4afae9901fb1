package rules

import . "heraldlb.io/herald/internal/ruleset"

// No map with an element for each address has verdicts. After each new rule or verdict, and so after each renewal, the kernel checks
// all ways through the table, and most versions check a chain again for each element that leads there. So such a map
// gives a number instead, which the rules keep in the packet's priority until the next lookup.

// The numbers are above the priorities that other programs use, and below firstPriority.
const firstNumber, lastNumber = 0x0100_0000, 0x3000_0000

// Numbering gives a number to each node, group of nodes and search, and keeps it for as long as the rules have it.
type Numbering struct {
	used, unused map[string]uint32
	count        uint32
}

// restart begins whole tables. The numbers that they do not use are forgotten with the next ones.
func (n *Numbering) restart() {
	n.used, n.unused = map[string]uint32{}, n.used
	if firstNumber+n.count > lastNumber {
		n.unused, n.count = nil, 0
	}
}

func (n *Numbering) of(kind, name string) Value {
	key := kind + " " + name
	number, known := n.used[key]
	if !known {
		if number, known = n.unused[key]; !known {
			number = firstNumber + n.count
			n.count++
		}
		n.used[key] = number
	}
	return Class(number)
}

// noPriority is that of a packet from the network.
var noPriority = Class(0)
