package kernels

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/lab"
)

// loadModulesByHand follows docs/kernels.md on a kernel that loads no module for a container, as with SELinux.
func loadModulesByHand(t *testing.T) {
	c := newCluster(t, lab.Options{Nodes: 2})
	c.runPodOn("n2")
	// kube-proxy is privileged, and may load these for its first Service.
	c.must(exec.Command("modprobe", "--all", "nft_nat", "nft_numgen").Run())
	const loader = "/proc/sys/kernel/modprobe"
	usual, err := os.ReadFile(loader)
	c.must(err)
	c.must(os.WriteFile(loader, []byte("\n"), 0))
	defer func() { c.must(os.WriteFile(loader, usual, 0)) }()

	t.Log("the Service works, and the speakers name a module")
	c.serve()
	c.speakers("without a module", func(s v1beta1.SpeakerStatus) bool {
		steering := s.Features.Steering
		return steering.Reason == v1beta1.ReasonKernelOptionMissing && strings.Contains(steering.Message, "nft_dup_netdev is not loaded")
	})

	t.Log("with the modules of the page, connections survive a move")
	page, err := os.ReadFile(filepath.Join(c.Root, "docs", "kernels.md"))
	c.must(err)
	for _, module := range regexp.MustCompile(`(?m)^nft?_\w+$`).FindAllString(string(page), -1) {
		if out, err := exec.Command("modprobe", module).CombinedOutput(); err != nil {
			t.Logf("%s", out) // systemd goes on too
		}
	}
	c.allSteer()
	c.moveTo("n1")
	areAlive := c.hold()
	c.moveTo("n2")
	areAlive()
	c.isHealthy()
}
