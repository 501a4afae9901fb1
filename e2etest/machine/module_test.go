package machine

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestModuleThatModprobeDoesNotFind(t *testing.T) {
	if err := Privileged(); err != nil {
		t.Skip(err)
	}
	if err := (Module{name: "herald_built_in", trial: "true"}).load(t.Context()); err != nil {
		t.Errorf("it is built in, but: %v", err)
	}
	err := Module{name: "herald_absent", trial: "false"}.load(t.Context())
	if err == nil || !strings.Contains(err.Error(), "kernel module herald_absent") || !strings.Contains(err.Error(), "install") {
		t.Errorf("got %v, want its name and a remedy", err)
	}
}

func TestSysctlsThatTheMachineHadStay(t *testing.T) {
	dir := t.TempDir()
	old, added := filepath.Join(dir, "old"), filepath.Join(dir, "added")
	want := map[string]string{old: "1", added: "0"}
	for file := range want {
		if err := os.WriteFile(file, []byte("1"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := (Module{enables: dir + "/*"}).disableNewSysctls([]string{old}); err != nil {
		t.Fatal(err)
	}
	for file, value := range want {
		if got, err := os.ReadFile(file); string(got) != value {
			t.Errorf("%s is %q (%v), want %s", file, got, err, value)
		}
	}
}

func TestModulesDoNotChangeTheMachinesNetwork(t *testing.T) {
	if os.Getenv("HERALD_GUEST") == "" {
		t.Skip("needs a kernel without loaded modules: run make kernels")
	}
	all := Lab.And(Steering).And(IPVS).And(Bonds)
	if err := all.Provide(t.Context(), func(line string) { t.Log(line) }); err != nil {
		t.Fatal(err)
	}
	for _, firewall := range []string{"arptables", "iptables", "ip6tables"} {
		if got, err := os.ReadFile("/proc/sys/net/bridge/bridge-nf-call-" + firewall); string(got) != "0\n" {
			t.Errorf("bridge-nf-call-%s is %q (%v), want 0", firewall, got, err)
		}
	}
	if got, err := net.Interfaces(); len(got) != 1 {
		t.Errorf("the machine has the interfaces %v (%v), want only the loopback", got, err)
	}
	for _, m := range all.Modules {
		if err := (Module{name: m.name + "_built_in", trial: m.trial}).load(t.Context()); err != nil {
			t.Errorf("the trial of %s fails: %v", m.name, err)
		}
	}
}
