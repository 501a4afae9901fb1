package static

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/yaml"
)

func readFile(t *testing.T, name string) string {
	t.Helper()
	root, _ := documentation(t)
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestTestsExist checks the names.
func TestEachCannotNamesATest(t *testing.T) {
	tables := strings.Split(readFile(t, "docs/security.md"), "| cannot | test |\n|---|---|\n")[1:]
	if len(tables) < 5 {
		t.Fatalf("the page has only %d tables of what somebody cannot do", len(tables))
	}
	namesTest := regexp.MustCompile("`Test\\w+` \\|$")
	for _, table := range tables {
		rows, _, _ := strings.Cut(table, "\n\n")
		for row := range strings.SplitSeq(rows, "\n") {
			if !namesTest.MatchString(row) {
				t.Errorf("name a test in the last column: %s", row)
			}
		}
	}
}

// The container has NET_ADMIN. A socket without a path, or in a directory of the node, would be open to the node's users.
func TestOnlyTheSpeakerReachesTheSteeringContainer(t *testing.T) {
	var speakers appsv1.DaemonSet
	for doc := range strings.SplitSeq(readFile(t, "manifests/herald.yaml"), "\n---\n") {
		if strings.Contains(doc, "\nkind: DaemonSet\n") {
			if err := yaml.Unmarshal([]byte(doc), &speakers); err != nil {
				t.Fatal(err)
			}
		}
	}
	pod := speakers.Spec.Template.Spec
	private, socket := map[string]bool{}, ""
	for _, v := range pod.Volumes {
		private[v.Name] = v.EmptyDir != nil
	}
	for _, c := range pod.Containers {
		for _, e := range c.Env {
			if e.Name == "HERALD_STEERING_SOCKET" {
				socket = e.Value
			}
		}
	}
	var users []string
	for _, c := range pod.Containers {
		for _, m := range c.VolumeMounts {
			if private[m.Name] && m.MountPath == filepath.Dir(socket) {
				users = append(users, c.Name)
			}
		}
	}
	if got := strings.Join(users, " "); got != "speaker steering" {
		t.Errorf("the socket %q is in a volume of the pod's own for the containers %q", socket, got)
	}
}
