package lifecycle

import (
	"fmt"
	"strings"
	"testing"
)

// afterServiceLB creates what k3s leaves behind when ServiceLB is disabled. Its parameter is the node's address.
const afterServiceLB = `kubectl annotate node n1 'k3s.io/node-args=["server","--disable","servicelb"]'
kubectl create deployment traefik --image nginx:1.29
kubectl expose deployment traefik --type LoadBalancer --port 80
kubectl patch service traefik --subresource status --field-manager k3s -p '{"status":{"loadBalancer":{"ingress":[{"ip":"%s"}]}}}'`

func TestRecipeForK3sOnOneNode(t *testing.T) {
	useOwnCluster(t, 1)
	loadWebImage(t)
	u, node := newUser(t, false), cluster.Host("n1").IPv4
	u.types(fmt.Sprintf(afterServiceLB, node))
	_, install, _ := strings.Cut(block(t, "recipes.md", "systemctl restart k3s").Text, "k3s.yaml\n")
	u.types(install)

	u.types("kubectl expose deployment traefik --name new --type LoadBalancer --port 443 --target-port 80")
	u.types("kubectl wait --for=condition=heraldlb.io/Allocated=false service/new")
	u.isRefused("bin/heraldctl status", "NoPools")

	u.types("kubectl apply -f - <<EOF\n" + block(t, "recipes.md", `ports: ["80", "443"]`).Text + "\nEOF")
	u.types("kubectl wait --for=condition=heraldlb.io/Announced service/traefik service/new")
	u.answers(node)
	u.types("bin/heraldctl status")
}
