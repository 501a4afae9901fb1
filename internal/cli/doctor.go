package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	authorizationv1 "k8s.io/api/authorization/v1"

	"heraldlb.io/herald/internal/cli/report"
)

func (a *app) doctor() *cobra.Command {
	return a.printable(&cobra.Command{
		Use:   "doctor",
		Short: "Check for common problems and suggest solutions",
		Long: `Check for all problems that status finds, and those of versions, permissions, pods and other load
balancers, and suggest solutions. Exits with 3 if a problem is found, or if something could not be read. Such checks are
reported as unknown.`,
		Example: "heraldctl doctor",
		Args:    takes("", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, _, err := a.everything(cmd.Context())
			if err != nil {
				return err
			}
			checks, st := report.Diagnose(s), report.StatusOf(s)
			err = a.print(checks, func(w io.Writer) {
				a.verdictOn(w, s, st.Verdict)
				fmt.Fprintln(w)
				a.checks(w, s, slices.DeleteFunc(slices.Clone(checks), func(c report.Check) bool {
					return st.Absent && c.Verdict == report.VerdictUnknown // Herald's state is unknown because it has none
				}))
			})
			failed := slices.ContainsFunc(checks, report.Check.NeedsAttention)
			return cmp.Or(err, attention(failed || st.NeedsAttention()))
		},
	})
}

// everything reads all objects about which heraldctl doctor has checks, and more parts.
func (a *app) everything(ctx context.Context, more ...part) (*report.Snapshot, *apiClient, error) {
	parts := []part{configuration, services, speakers, announcementSlices, nodes, pods, daemonSet, lease, serverVersion, workloads, assigners}
	s, client, err := a.snapshot(ctx, want{useful: append(parts, more...)})
	if err != nil {
		return nil, nil, err
	}
	if s.EndpointSlices == nil && s.SizeDependsOnPods() {
		if err := endpointSlices.read(ctx, &reader{apiClient: client, connection: a.connection, out: s}); err != nil {
			why := clarify("read "+string(endpointSlices.name), err).Error()
			s.Unread = append(s.Unread, report.Unread{What: endpointSlices.name, Why: why, Optional: true})
		}
	}
	s.Rights = s.RequiredRights()
	if err := review(ctx, client, s); err != nil {
		why := clarify("read "+string(report.InputRights), err).Error()
		s.Unread = append(s.Unread, report.Unread{What: report.InputRights, Why: why, Optional: true})
	}
	return s, client, nil
}

// review asks the API server which of their rights Herald's service accounts have.
func review(ctx context.Context, c *apiClient, s *report.Snapshot) error {
	var reviews errgroup.Group
	reviews.SetLimit(8)
	for i := range s.Rights {
		right := &s.Rights[i]
		if s.FromConfigMap && right.Group == "heraldlb.io" {
			continue
		}
		reviews.Go(func() error {
			resource, sub, _ := strings.Cut(right.Resource, "/")
			attributes := authorizationv1.ResourceAttributes{Verb: right.Verb, Group: right.Group, Resource: resource, Subresource: sub, Name: right.Name}
			if right.Own {
				attributes.Namespace = s.Namespace
			}
			allowed, err := c.Allowed(ctx, authorizationv1.SubjectAccessReviewSpec{
				User: "system:serviceaccount:" + s.Namespace + ":" + right.Account, ResourceAttributes: &attributes,
				Groups: []string{"system:serviceaccounts", "system:serviceaccounts:" + s.Namespace, "system:authenticated"},
			})
			right.Reviewed, right.Allowed = err == nil, allowed
			return err
		})
	}
	return reviews.Wait()
}

func (a *app) checks(w io.Writer, s *report.Snapshot, checks []report.Check) {
	const indent = "           "
	for _, c := range checks {
		fmt.Fprintf(w, "%s  %s\n", a.verdict(c.Verdict), c.Name)
		if c.Why != "" {
			fmt.Fprintln(w, indent+c.Why)
		}
		for _, cause := range c.Causes {
			fmt.Fprintf(w, "%s%s: %s (%s)\n", indent, cause.Object, cause.Message, cause.Reason)
			for _, line := range cause.Details(s.Now) {
				fmt.Fprintln(w, indent+line)
			}
		}
	}
}
