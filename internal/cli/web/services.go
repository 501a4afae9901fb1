package web

import (
	"slices"
	"strings"

	"heraldlb.io/herald/internal/cli/report"
)

// maxEntries limits the addresses in the row of a Service, which can have two for each node.
const maxEntries = 6

// row is a Service in the table.
type row struct {
	report.Service
	More int // omitted entries
}

// rowsOf returns the first Services that match a search, and the number of the others that do.
func rowsOf(all []report.Service, search string) (rows []row, more int) {
	search = strings.ToLower(search)
	matches := func(text string) bool { return strings.Contains(strings.ToLower(text), search) }
	for _, s := range all {
		if !matches(s.Name) && !matches(s.HostName) {
			s.Entries = slices.DeleteFunc(slices.Clone(s.Entries), func(e report.Entry) bool {
				return !matches(e.Address) && !slices.ContainsFunc(e.Nodes, matches)
			})
			if len(s.Entries) == 0 {
				continue
			}
		}
		r := row{Service: s}
		r.Entries, r.More = firstOf(s.Entries, maxEntries)
		rows = append(rows, r)
	}
	return firstOf(rows, maxRows)
}

// firstOf returns up to n items, and the number of the others.
func firstOf[T any](all []T, n int) (first []T, more int) {
	n = min(n, len(all))
	return all[:n], len(all) - n
}

// HasHostNames reports whether the table needs a column for host names.
func (c content) HasHostNames() bool {
	return slices.ContainsFunc(c.Services, func(r row) bool { return r.HostName != "" })
}

// link is a text that leads somewhere, unless URL is empty.
type link struct{ Text, URL string }

// Link returns a link to an address, a Service or a node. A saved page can only lead to the row of a Service.
func (c content) Link(what, name string) link {
	switch {
	case c.Live:
		return link{name, c.To(what, name)}
	case what == "service" && slices.ContainsFunc(c.Services, func(r row) bool { return r.Name == name }):
		return link{name, "#" + name}
	}
	return link{Text: name}
}

// ObjectLink returns the object of a problem or an event, KIND/NAME, as a link if it is a Service.
func (c content) ObjectLink(object string) link {
	if name, is := strings.CutPrefix(object, "Service/"); is {
		return link{object, c.Link("service", name).URL}
	}
	return link{Text: object}
}
