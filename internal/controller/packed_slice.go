package controller

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unique"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
)

// packedSlice is what the conditions of Services need of an AnnouncementSlice. With BGP, all nodes say the same about each address.
// So an entry only points to its content, of which the process has one copy. A packedSlice never changes.
type packedSlice struct {
	v1beta1.AnnouncementSlice // only the name, UID, version and node

	entries []entry // sorted by Service
	ignored bool    // it exceeds the share of its node, so it has no entries
}

func (p *packedSlice) DeepCopyObject() runtime.Object {
	clone := *p
	return &clone
}

// entry is an announcement or an attempt.
type entry struct {
	content unique.Handle[content]
	since   int64 // in microseconds since 1970
}

// content is the part of an entry that can be the same on several nodes.
type content struct {
	service types.NamespacedName
	address string
	// One of these is set.
	announcement unique.Handle[announcementDetails]
	attempt      unique.Handle[v1beta1.Attempt] // without Service, address and time
}

type announcementDetails struct {
	role            v1beta1.AnnouncementRole
	protocol        v1beta1.AnnouncementProtocol
	peers           string // separated by spaces
	reason, message string
}

// trimSlice turns an AnnouncementSlice into a packedSlice.
func trimSlice(obj any) (any, error) {
	s, ok := obj.(*v1beta1.AnnouncementSlice)
	if !ok {
		return obj, nil
	}
	p := withoutEntries(s)
	p.entries = make([]entry, 0, len(s.Announcements)+len(s.Attempts))
	for _, a := range s.Announcements {
		c := content{service: types.NamespacedName{Namespace: a.Namespace, Name: a.Name}, address: a.Address}
		c.announcement = unique.Make(announcementDetails{a.Role, a.Protocol, strings.Join(a.Peers, " "), a.Reason, a.Message})
		p.entries = append(p.entries, entry{unique.Make(c), a.Since.UnixMicro()})
	}
	for _, a := range s.Attempts {
		c := content{service: types.NamespacedName{Namespace: a.Namespace, Name: a.Name}, address: a.Address}
		since := a.Since.UnixMicro()
		a.Namespace, a.Name, a.Address, a.Since = "", "", "", metav1.MicroTime{}
		c.attempt = unique.Make(a)
		p.entries = append(p.entries, entry{unique.Make(c), since})
	}
	slices.SortStableFunc(p.entries, func(x, y entry) int { return compareServices(x.service(), y.service()) })
	return p, nil
}

func withoutEntries(s *v1beta1.AnnouncementSlice) *packedSlice {
	p := &packedSlice{}
	p.Name, p.UID, p.ResourceVersion, p.NodeName = s.Name, s.UID, s.ResourceVersion, s.NodeName
	return p
}

func compareServices(x, y types.NamespacedName) int {
	return cmp.Or(strings.Compare(x.Name, y.Name), strings.Compare(x.Namespace, y.Namespace))
}

func (e entry) service() types.NamespacedName { return e.content.Value().service }

// unpack returns the announcement or the attempt. The other result is nil.
func (e entry) unpack() (*v1beta1.Announcement, *v1beta1.Attempt) {
	c, since := e.content.Value(), metav1.NewMicroTime(time.UnixMicro(e.since))
	if c.attempt != (unique.Handle[v1beta1.Attempt]{}) {
		a := c.attempt.Value()
		a.Namespace, a.Name, a.Address, a.Since = c.service.Namespace, c.service.Name, c.address, since
		return nil, &a
	}
	d := c.announcement.Value()
	a := &v1beta1.Announcement{
		Namespace: c.service.Namespace, Name: c.service.Name, Address: c.address, Since: since,
		Role: d.role, Protocol: d.protocol, Reason: d.reason, Message: d.message, Peers: strings.Fields(d.peers),
	}
	return a, nil
}

// about returns the entries about one Service.
func (p *packedSlice) about(key types.NamespacedName) []entry {
	first, _ := slices.BinarySearchFunc(p.entries, key, func(e entry, key types.NamespacedName) int { return compareServices(e.service(), key) })
	last := first
	for last < len(p.entries) && p.entries[last].service() == key {
		last++
	}
	return p.entries[first:last]
}

// services returns the Services that the slice has entries about.
func (p *packedSlice) services() []types.NamespacedName {
	keys := make([]types.NamespacedName, len(p.entries))
	for i, e := range p.entries {
		keys[i] = e.service()
	}
	return slices.Compact(keys)
}

// sameContent reports whether two lists of entries lead to the same conditions.
func sameContent(x, y []entry) bool {
	return slices.EqualFunc(x, y, func(a, b entry) bool { return a.content == b.content })
}
