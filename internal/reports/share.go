package reports

import (
	"fmt"
	"strings"

	"heraldlb.io/herald/api/v1beta1"
)

// NodeShare is how many bytes of a controller's memory the AnnouncementSlices of one node can use, by SizeOf. It suffices for
// 65,536 addresses that the node announces by both L2 and BGP. Without it, one speaker's token could exhaust the controllers.
const NodeShare = 80 << 20

// What a controller needs apart from texts, in bytes.
const (
	sliceSize   = 1000
	entrySize   = 410
	detailsSize = 300
)

// SizeOf returns how many bytes a controller needs for a slice if no other slice says the same.
func SizeOf(s *v1beta1.AnnouncementSlice) int {
	type details struct {
		texts [5]string
		port  int32
	}
	size, seen := sliceSize, map[details]bool{}
	add := func(d details, subject ...string) {
		size += entrySize + totalLength(subject)
		if !seen[d] {
			seen[d] = true
			size += detailsSize + totalLength(d.texts[:])
		}
	}
	for _, a := range s.Announcements {
		texts := [5]string{string(a.Role), string(a.Protocol), a.Reason, a.Message, strings.Join(a.Peers, " ")}
		add(details{texts: texts}, a.Namespace, a.Name, a.Address)
	}
	for _, a := range s.Attempts {
		add(details{[5]string{string(a.Result), string(a.Reason), a.Subnet, a.Router, a.Request}, a.Port}, a.Namespace, a.Name, a.Address)
	}
	return size
}

func totalLength(texts []string) (n int) {
	for _, t := range texts {
		n += len(t)
	}
	return n
}

// ShareExceeded says what is wrong with a node whose slices exceed NodeShare.
func ShareExceeded(node string) string {
	const format = "the AnnouncementSlices of node %s exceed its share of %d MiB in the controller, which ignores the rest"
	return fmt.Sprintf(format, node, NodeShare>>20)
}
