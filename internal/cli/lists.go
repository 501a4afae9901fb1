package cli

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/cli/report"
)

// listing returns a command without arguments that reads the cluster and prints a result.
func (a *app) listing(use, short, example string, w want, run func(s *report.Snapshot) error) *cobra.Command {
	return a.printable(&cobra.Command{
		Use: use, Short: short, Example: example, Args: takes("", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return readOnce(cmd.Context(), a, w, run) },
	})
}

func readOnce(ctx context.Context, a *app, w want, run func(s *report.Snapshot) error) error {
	s, _, err := a.snapshot(ctx, w)
	if err != nil {
		return err
	}
	return run(s)
}

// list returns a command like listing whose result is a list of objects, with the flags that kubectl get has for these.
func (a *app) list(use, short, example string, w want, run func(s *report.Snapshot) error) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Example: example, Args: takes("", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := readOnce(cmd.Context(), a, w, run); err != nil || !a.watching {
				return err
			}
			return keepPrinting(cmd.Context(), a, w, run)
		},
	}
	cmd.Flags().BoolVarP(&a.watching, "watch", "w", false, "print the list again whenever it changes, until Ctrl-C")
	return a.printable(cmd, formatWide, formatName)
}

// keepPrinting calls run whenever its result can have changed, until ctx is done.
func keepPrinting(ctx context.Context, a *app, w want, run func(*report.Snapshot) error) error {
	f, err := a.follow(ctx, w)
	for silent := false; err == nil; {
		s, changed := f.Snapshot()
		was := silent
		if silent = len(s.Unread) == 1 && s.Unread[0].What == report.Everything; silent && !was {
			fmt.Fprintf(a.Err, "still watching: %s\n", oneLine(s.Unread[0].Why))
		}
		err = run(s)
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
	return err
}

// printList prints a list. For -o name, name returns the kind and name of the object that an item is about.
func printList[T any](a *app, all []T, name func(T) string, table func(w io.Writer)) error {
	return a.print(all, func(w io.Writer) {
		if a.format != formatName {
			table(w)
			return
		}
		seen := map[string]bool{}
		for _, one := range all {
			if n := name(one); !seen[n] {
				seen[n] = true
				fmt.Fprintln(w, strings.ToLower(n))
			}
		}
	})
}

func (a *app) pools() *cobra.Command {
	return a.list("pools", "List the pools and their usage", "heraldctl pools -o yaml", want{needed: []part{configuration}},
		func(s *report.Snapshot) error {
			pools := report.Pools(s)
			return printList(a, pools, func(p report.Pool) string { return "ipaddresspool." + v1beta1.GroupVersion.Group + "/" + p.Name },
				func(w io.Writer) {
					a.table(w, report.PoolTable(pools), "No IPAddressPools found: no Service gets an address.")
				})
		})
}

func (a *app) events() *cobra.Command {
	var about string
	var warnings bool
	printed := map[report.Event]bool{} // with --watch
	cmd := a.namespaced(a.list("events", "List Herald's events, newest last", "heraldctl events --for service/default/web", want{needed: []part{events}, useful: []part{services}},
		func(s *report.Snapshot) error {
			_, err := netip.ParseAddr(about)
			isAddress := err == nil
			i := slices.IndexFunc(s.Unread, func(u report.Unread) bool { return u.What == services.name })
			if isAddress && i >= 0 {
				return fmt.Errorf("find the Services with %s: %s", about, s.Unread[i].Why)
			}
			if about == "" || isAddress { // the name of an object includes its namespace
				s = a.inNamespace(s)
			}
			all := slices.DeleteFunc(report.Events(s, about, warnings), func(e report.Event) bool { return printed[e] })
			if len(printed) > 0 && len(all) == 0 {
				return nil
			}
			for _, e := range all {
				printed[e] = true
			}
			return printList(a, all, func(e report.Event) string { return e.Kind + "/" + e.Name },
				func(w io.Writer) { a.table(w, report.EventTable(s.Now, all), "No events found.") })
		}))
	cmd.Flags().StringVar(&about, "for", "", "only events of this object or address: [KIND/][NAMESPACE/]NAME, or IP")
	cmd.Flags().BoolVar(&warnings, "warnings", false, "only warnings")
	return cmd
}

func (a *app) speakers() *cobra.Command {
	return a.list("speakers", "List the speakers and their state", "heraldctl speakers",
		want{needed: []part{speakerStates}, useful: []part{speakerProbes, daemonSet, nodes, announcementSlices, services}},
		func(s *report.Snapshot) error {
			all := report.Speakers(s)
			return printList(a, all, func(sp report.Speaker) string { return "node/" + sp.Node },
				func(w io.Writer) {
					a.table(w, report.SpeakerTable(all), "No speakers found: nothing is announced.")
					if survival := report.Survival(s, all); survival.Text != "" {
						fmt.Fprintf(w, "\n%s %s.\n", report.Connections, survival.Text)
					}
				})
		})
}

func (a *app) peers() *cobra.Command {
	return a.list("peers", "List the BGP sessions of all nodes", "heraldctl peers", want{needed: []part{speakers}},
		func(s *report.Snapshot) error {
			all := report.Peers(s)
			return printList(a, all, func(p report.Session) string { return "bgppeer." + v1beta1.GroupVersion.Group + "/" + p.Peer },
				func(w io.Writer) {
					a.table(w, report.PeerTable(s.Now, all), "No BGP sessions found: check that a BGPPeer selects a node.")
					if note := report.DaemonNote(all); note != "" {
						fmt.Fprintf(w, "\n%s.\n", note)
					}
				})
		})
}

func (a *app) announcements() *cobra.Command {
	var node, service, ip string
	var cmd *cobra.Command
	cmd = a.namespaced(a.list("announcements", "List the addresses and the nodes that announce them", "heraldctl announcements --service default/web",
		want{needed: []part{announcementSlices}, useful: []part{speakers, speakerProbes, nodeAddresses}},
		func(s *report.Snapshot) error {
			f := report.Filter{Node: node}
			var err error
			if service != "" {
				if f.Service, err = a.qualified(service); err != nil {
					return err
				}
			} else {
				s = a.inNamespace(s)
			}
			if ip != "" {
				if f.IP, err = netip.ParseAddr(ip); err != nil {
					return usageError{fmt.Errorf("--ip=%s: must be an IP address", ip)}
				}
			}
			all := report.WithNodes(s, f)
			if f.Service != "" && len(all) == 0 {
				if err := a.checkService(cmd.Context(), f.Service); err != nil {
					return err
				}
			}
			return printList(a, all, func(one report.Announcement) string { return "service/" + one.Service }, func(w io.Writer) {
				a.observing(w, all)
				a.table(w, report.AnnouncementTable(s.Now, all), "No announcements found.")
			})
		}))
	cmd.Flags().StringVar(&node, "node", "", "only announcements of this node")
	cmd.Flags().StringVar(&service, "service", "", "only announcements of this Service: [NAMESPACE/]NAME")
	cmd.Flags().StringVar(&ip, "ip", "", "only announcements of this address")
	completeFlag(a, cmd, "node", nodeNames)
	completeFlag(a, cmd, "service", serviceNames)
	return cmd
}

// qualified adds the user's namespace to a name without one.
func (a *app) qualified(name string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	namespace, err := a.namespace()
	return namespace + "/" + name, err
}
