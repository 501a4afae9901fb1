package report

import (
	"os"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/api/v1beta1"
)

func TestRequiredRightsMatchTheManifests(t *testing.T) {
	for _, name := range []string{"herald", "herald-layer2", "herald-observe", "herald-secure", "herald-steering", "herald-without-steering"} {
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile("../../../manifests/" + name + ".yaml")
			if err != nil {
				t.Fatal(err)
			}
			var s Snapshot
			s.Resources.Pools = []*v1beta1.IPAddressPool{{Spec: v1beta1.IPAddressPoolSpec{Nodes: &v1beta1.PoolNodes{}}}}
			granted := map[Right]bool{}
			for document := range strings.SplitSeq(string(text), "\n---\n") {
				read := func(into any) {
					if err := yaml.Unmarshal([]byte(document), into); err != nil {
						t.Fatal(err)
					}
				}
				var kind metav1.TypeMeta
				switch read(&kind); kind.Kind {
				case "Deployment":
					read(&s.Deployment)
				case "DaemonSet":
					read(&s.DaemonSet)
				case "Role", "ClusterRole":
					var role rbacv1.ClusterRole
					read(&role)
					grant(granted, role)
				}
			}
			// The Secrets with peers' passwords can have any name, so a manifest with BGP grants all of them.
			for _, verb := range []string{"list", "watch"} {
				if r := (Right{Account: "herald-speaker", Verb: verb, Resource: "secrets", Own: true}); granted[r] && s.usesBGP() {
					delete(granted, r)
					r.Name = "herald-gossip"
					granted[r] = true
				}
			}
			for _, r := range s.RequiredRights() {
				if !granted[r] {
					t.Errorf("the manifest does not grant %+v", r)
				}
				delete(granted, r)
			}
			// heraldctl does not miss these with earlier versions of Herald, which have no use for them.
			delete(granted, Right{Account: "herald-speaker", Verb: "get", Resource: "namespaces", Own: true})
			delete(granted, Right{Account: "herald-speaker", Verb: "get", Resource: "pods", Own: true})
			for r := range granted {
				t.Errorf("the manifest grants %+v, which is not required", r)
			}
		})
	}
}

// grant adds the permissions of a role for Herald's programs.
func grant(granted map[Right]bool, role rbacv1.ClusterRole) {
	account := strings.TrimSuffix(role.Name, "-pods")
	if account != "herald-controller" && account != "herald-speaker" {
		return
	}
	for _, rule := range role.Rules {
		names := rule.ResourceNames
		if names == nil {
			names = []string{""}
		}
		for _, resource := range rule.Resources {
			for _, verb := range rule.Verbs {
				for _, name := range names {
					granted[Right{Account: account, Verb: verb, Group: rule.APIGroups[0], Resource: resource, Name: name, Own: role.Kind == "Role"}] = true
				}
			}
		}
	}
}
