package situations

import (
	"path/filepath"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	dhcpserver "heraldlb.io/herald/e2etest/dhcp/server"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/situations/page"
)

const scripts = "testdata"

func TestSituations(t *testing.T) {
	all, err := page.Read(scripts)
	if err != nil {
		t.Fatal(err)
	}
	var parallel, serial []string
	locks := map[string]*sync.Mutex{} // by the name of what scripts use
	uses := map[string]*sync.Mutex{}  // by script
	for _, s := range all {
		file := filepath.Join(scripts, s.Name+".txtar")
		if s.Alone != "" {
			serial = append(serial, file)
		} else {
			parallel = append(parallel, file)
		}
		if s.Uses != "" && locks[s.Uses] == nil {
			locks[s.Uses] = &sync.Mutex{}
		}
		uses[s.Name] = locks[s.Uses]
	}
	t.Run("parallel", func(t *testing.T) { runScripts(t, parallel, uses, true) })
	t.Run("serial", func(t *testing.T) {
		long.Only(t)
		rare, _ := filepath.Glob(filepath.Join(scripts, page.Rare)) // the pattern is valid
		runScripts(t, append(serial, rare...), uses, false)
	})
}

// runScripts runs scripts, in parallel or one after the other. Scripts with the same mutex in uses never run in parallel.
func runScripts(t *testing.T, files []string, uses map[string]*sync.Mutex, parallel bool) {
	if len(files) == 0 {
		return
	}
	testscript.RunT(shim{t, parallel}, testscript.Params{
		Files:               files,
		Cmds:                commands,
		RequireUniqueNames:  true,
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			t := env.T().(shim)
			env.Values[testKey{}] = t.T
			env.Values[followedKey{}] = &[]advice{}
			env.Values[dhcpKey{}] = dhcpserver.New(cluster, t.TempDir(), dhcpserver.Config{Size: 8})
			env.Setenv("ROOT", root)
			if mu := uses[filepath.Base(t.Name())]; mu != nil {
				mu.Lock()
				env.Defer(mu.Unlock)
			}
			return nil
		},
	})
}

// testKey is the key of the *testing.T in the values of a script's environment.
type testKey struct{}

// shim implements testscript.T. Parallel has an effect only if parallel is true.
type shim struct {
	*testing.T
	parallel bool
}

func (s shim) Run(name string, f func(testscript.T)) {
	s.T.Run(name, func(t *testing.T) { f(shim{t, s.parallel}) })
}

func (s shim) Parallel() {
	if s.parallel {
		s.T.Parallel()
	}
}

func (s shim) Verbose() bool { return testing.Verbose() }
