package situations

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/situations/page"
	"heraldlb.io/herald/e2etest/wait"
)

// patience is the timeout of each command of a script. Most succeed within a second. The restart of a speaker or controller
// takes several seconds, and a new leader after the death of the last one takes 15.
var patience = flag.Duration("patience", time.Minute, "the `timeout` of each command of a script")

// commands are the commands of scripts, in addition to those of testscript. Commands that check something wait until it is
// true.
//
//	apply FILE...                       creates or updates the objects in files, and deletes them at the end
//	kubectl ARGS...                     runs kubectl in the script's directory
//	on HOST COMMAND...                  runs a command on a host of the lab
//	lab VERB ARG                        cut, heal, freeze or thaw a host, or apiserver stop and start
//	whole                               waits until Herald is installed and healthy
//	finally ACTION...                   runs kubectl, on, lab or whole at the end of the script, the last one first
//	condition KIND/NAME TYPE STATUS REASON PART...   the message contains each PART; with !, there is no condition of this TYPE
//	event KIND/NAME REASON PART...      the message contains each PART; with !, there is no such event
//	metric NODE|controller[@NAMESPACE] SERIES OP VALUE   compares the sum of all series with these labels; OP is =, <, or >
//	alert NAME                          names an alert for the page, which the tests of package page check
//	says [-exit=N] 'ARGS' PART...       the output of heraldctl ARGS contains each PART, and the exit code is N, by default 3;
//	                                    with !, the output contains none of them
//	follow 'ARGS' [OBJECT PROBLEM] ADVICE   heraldctl ARGS gives this advice, which the next commands carry out. If it ends
//	                                    with kubectl annotate or label, follow runs that
//	gone                                heraldctl no longer reports the problems whose advice was followed
//	dhcp ADDRESS                        the router serves DHCP until the end of the script, with 8 addresses from this one
//	older VERSION                       heraldctl sees an API server with this version
//	answers ADDRESS HOST...             exactly these hosts answer for an address on the LAN
//	speaks HOST ADDRESS                 a host sends packets from one of its addresses
//	pings HOST ADDRESS                  an address answers a ping of a host
//	requests HOST ADDRESS               a pod answers an HTTP request of a host to an address
var commands = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	"apply":     apply,
	"kubectl":   actionCommand("kubectl"),
	"on":        actionCommand("on"),
	"lab":       actionCommand("lab"),
	"whole":     actionCommand("whole"),
	"finally":   finally,
	"condition": condition,
	"event":     event,
	"metric":    metric,
	"alert":     func(*testscript.TestScript, bool, []string) {},
	"says":      runHeraldctl,
	"follow":    follow,
	"dhcp":      serveDHCP,
	"gone":      checkGone,
	"older":     fakeVersion,
	"answers":   checkResponders,
	"speaks":    sendFrom,
	"pings":     ping,
	"requests":  request,
}

// testOf returns the test that runs a script.
func testOf(ts *testscript.TestScript) *testing.T { return ts.Value(testKey{}).(*testing.T) }

// requireArgs fails the script if a command has too few arguments.
func requireArgs(ts *testscript.TestScript, args []string, minimum int, usage string) {
	if len(args) < minimum {
		ts.Fatalf("usage: %s", usage)
	}
}

// waitUntil calls f until it returns nil. After the timeout, the script fails.
func waitUntil(ts *testscript.TestScript, f func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	ts.Check(wait.Until(ctx, func() error { return f(ctx) }))
}

func apply(ts *testscript.TestScript, neg bool, args []string) {
	requireArgs(ts, args, 1, "apply FILE...")
	for _, file := range args {
		manifest := []byte(ts.ReadFile(file))
		ts.Defer(func() {
			ctx, cancel := context.WithTimeout(context.Background(), *patience)
			defer cancel()
			if err := install.Delete(ctx, cluster, manifest); err != nil {
				testOf(ts).Error(err)
			}
		})
		ctx, cancel := context.WithTimeout(context.Background(), *patience)
		err := cluster.Apply(ctx, manifest)
		cancel()
		ts.Check(err)
	}
}

// actions are the commands that finally can run. They return their output.
var actions = map[string]func(ctx context.Context, dir string, args []string) ([]byte, error){
	"kubectl": func(ctx context.Context, dir string, args []string) ([]byte, error) {
		return runCommand(cluster.KubectlCommand(ctx, args...), dir)
	},
	"on": func(ctx context.Context, dir string, args []string) ([]byte, error) {
		if len(args) < 2 {
			return nil, errors.New("usage: on HOST COMMAND...")
		}
		return runCommand(cluster.Command(ctx, args[0], args[1], args[2:]...), dir)
	},
	"lab": func(ctx context.Context, _ string, args []string) ([]byte, error) {
		if len(args) != 2 {
			return nil, errors.New("usage: lab VERB ARG")
		}
		switch args[0] + " " + args[1] {
		case "apiserver stop":
			return nil, cluster.StopAPIServer(ctx)
		case "apiserver start":
			if _, err := kube.Discovery().ServerVersion(); err == nil {
				return nil, nil // finally: the script has already started it
			}
			return nil, cluster.StartAPIServer(ctx)
		}
		do, ok := map[string]func(context.Context, string) error{
			"cut": cluster.Cut, "block": cluster.Block, "heal": cluster.Heal, "freeze": cluster.Freeze, "thaw": cluster.Thaw}[args[0]]
		if !ok {
			return nil, fmt.Errorf("unknown verb %s", args[0])
		}
		return nil, do(ctx, args[1])
	},
	"whole": func(ctx context.Context, _ string, _ []string) ([]byte, error) {
		return nil, wait.Until(ctx, func() error { return checkInstallation(ctx) })
	},
}

// runCommand runs a command in a directory and returns its output.
func runCommand(cmd *exec.Cmd, dir string) ([]byte, error) {
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return out, err
}

// actionCommand returns the script command for an action.
func actionCommand(name string) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		ctx, cancel := context.WithTimeout(context.Background(), *patience)
		defer cancel()
		out, err := actions[name](ctx, ts.Getenv("WORK"), args)
		fmt.Fprintf(ts.Stdout(), "%s", out)
		switch {
		case neg && err == nil:
			ts.Fatalf("%s %v succeeded", name, args)
		case !neg:
			ts.Check(err)
		}
	}
}

// finally runs an action at the end of the script, even if it fails.
func finally(ts *testscript.TestScript, _ bool, args []string) {
	requireArgs(ts, args, 1, "finally ACTION...")
	do, ok := actions[args[0]]
	if !ok {
		ts.Fatalf("unknown action %s", args[0])
	}
	dir := ts.Getenv("WORK")
	ts.Defer(func() {
		ctx, cancel := context.WithTimeout(context.Background(), *patience)
		defer cancel()
		if _, err := do(ctx, dir, args[1:]); err != nil {
			testOf(ts).Errorf("finally %s: %v", strings.Join(args, " "), err)
		}
	})
}

// checkInstallation returns an error unless all pods of Herald are ready, and all speakers see each other.
func checkInstallation(ctx context.Context) error {
	if err := install.Ready(ctx, kube, nodes); err != nil {
		return err
	}
	for _, n := range cluster.Nodes() {
		text, err := metrics(ctx, n)
		if err != nil {
			return err
		}
		for series, want := range map[string]float64{"herald_gossip_members": nodes, "herald_gossip_absences": 0, "herald_gossip_ready": 1} {
			if got, err := sumSeries(text, series); err != nil || got != want {
				return fmt.Errorf("%s of %s is %v, want %v; %w", series, n, got, want, err)
			}
		}
	}
	return nil
}

// resources contains the kinds, in lower case, that are not Herald's own.
var resources = map[string]schema.GroupVersionResource{
	"service": corev1.SchemeGroupVersion.WithResource("services"),
}

// parseObject parses KIND/NAME or KIND/NAMESPACE/NAME.
func parseObject(ts *testscript.TestScript, path string) (kind, namespace, name string) {
	parts := strings.Split(path, "/")
	kind, ok := page.Kind(parts[0])
	if !ok || len(parts) < 2 {
		ts.Fatalf("%s: want KIND/NAME or KIND/NAMESPACE/NAME of a known kind", path)
	}
	if kind == "Service" {
		namespace = metav1.NamespaceDefault
	}
	if len(parts) == 3 {
		namespace = parts[1]
	}
	return kind, namespace, parts[len(parts)-1]
}

// conditionsOf returns the conditions of an object.
func conditionsOf(ctx context.Context, kind, namespace, name string) ([]metav1.Condition, error) {
	resource, ok := resources[strings.ToLower(kind)]
	if !ok {
		resource = v1beta1.GroupVersion.WithResource(strings.ToLower(kind) + "s")
	}
	var client interface {
		Get(context.Context, string, metav1.GetOptions, ...string) (*unstructured.Unstructured, error)
	} = objects.Resource(resource)
	if namespace != "" {
		client = objects.Resource(resource).Namespace(namespace)
	}
	got, err := client.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	var out struct {
		Status struct {
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}
	err = runtime.DefaultUnstructuredConverter.FromUnstructured(got.Object, &out)
	return out.Status.Conditions, err
}

func condition(ts *testscript.TestScript, neg bool, args []string) {
	if neg {
		requireArgs(ts, args, 2, "! condition KIND/NAME TYPE")
		kind, namespace, name := parseObject(ts, args[0])
		all, err := conditionsOf(context.Background(), kind, namespace, name)
		ts.Check(err)
		if c := meta.FindStatusCondition(all, args[1]); c != nil {
			ts.Fatalf("%s has condition %+v", args[0], *c)
		}
		return
	}
	requireArgs(ts, args, 3, "condition KIND/NAME TYPE STATUS [REASON PART...]")
	kind, namespace, name := parseObject(ts, args[0])
	waitUntil(ts, func(ctx context.Context) error {
		all, err := conditionsOf(ctx, kind, namespace, name)
		if err != nil {
			return err
		}
		c := meta.FindStatusCondition(all, args[1])
		if c == nil || string(c.Status) != args[2] || len(args) > 3 && c.Reason != args[3] {
			return fmt.Errorf("%s: conditions are %+v, want %v", args[0], all, args[1:])
		}
		return checkContains(args[0]+": "+c.Message, args[min(4, len(args)):])
	})
}

// checkContains returns an error unless a text contains all parts.
func checkContains(text string, parts []string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q does not contain %q", text, part)
		}
	}
	return nil
}

func event(ts *testscript.TestScript, neg bool, args []string) {
	requireArgs(ts, args, 2, "event KIND/NAME REASON PART...")
	kind, namespace, name := parseObject(ts, args[0])
	find := func(ctx context.Context) error {
		list, err := kube.EventsV1().Events(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		var seen []string
		for _, e := range list.Items {
			if e.Regarding.Kind != kind || e.Regarding.Namespace != namespace || e.Regarding.Name != name {
				continue
			}
			if e.Reason == args[1] && checkContains(e.Note, args[2:]) == nil {
				return nil
			}
			seen = append(seen, e.Reason+": "+e.Note)
		}
		return fmt.Errorf("%s has no event %q. Its events: %q", args[0], args[1:], seen)
	}
	if !neg {
		waitUntil(ts, find)
	} else if find(context.Background()) == nil {
		ts.Fatalf("%s has an event %q", args[0], args[1:])
	}
}

func metric(ts *testscript.TestScript, neg bool, args []string) {
	requireArgs(ts, args, 4, "metric NODE|controller SERIES =|<|> VALUE")
	want, err := strconv.ParseFloat(args[3], 64)
	ts.Check(err)
	waitUntil(ts, func(ctx context.Context) error {
		text, err := metrics(ctx, args[0])
		if err != nil {
			return err
		}
		got, err := sumSeries(text, args[1])
		if err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
		if !map[string]bool{"=": got == want, "<": got < want, ">": got > want}[args[2]] {
			return fmt.Errorf("%s of %s is %v, want %s %v", args[1], args[0], got, args[2], want)
		}
		return nil
	})
}

func runHeraldctl(ts *testscript.TestScript, neg bool, args []string) {
	code := 3
	if len(args) > 0 {
		if n, found := strings.CutPrefix(args[0], "-exit="); found {
			var err error
			code, err = strconv.Atoi(n)
			ts.Check(err)
			args = args[1:]
		}
	}
	requireArgs(ts, args, 2, "says [-exit=N] 'ARGS' PART...")
	waitUntil(ts, func(ctx context.Context) error {
		out, got, err := heraldctlOutput(ctx, ts, args[0])
		if err != nil {
			return err
		}
		if neg {
			if got != 0 && got != 3 {
				return fmt.Errorf("heraldctl %s: exit %d:\n%s", args[0], got, out)
			}
			for _, s := range args[1:] {
				if bytes.Contains(out, []byte(s)) {
					return fmt.Errorf("heraldctl %s prints %q:\n%s", args[0], s, out)
				}
			}
			return nil
		}
		if got != code {
			return fmt.Errorf("heraldctl %s: exit %d, want %d:\n%s", args[0], got, code, out)
		}
		for _, s := range args[1:] {
			if !bytes.Contains(out, []byte(s)) {
				return fmt.Errorf("heraldctl %s does not print %q:\n%s", args[0], s, out)
			}
		}
		return nil
	})
}

// heraldctlOutput runs heraldctl, and returns its output and its exit code.
func heraldctlOutput(ctx context.Context, ts *testscript.TestScript, args string) (out []byte, code int, err error) {
	access := []string{"--kubeconfig", cluster.Kubeconfig(), "--server", ts.Getenv("SERVER")} // empty: the server in the kubeconfig
	cmd := cluster.Command(ctx, lab.CP, heraldctl, append(access, strings.Fields(args)...)...)
	out, err = cmd.CombinedOutput()
	var failed *exec.ExitError
	if err != nil && !errors.As(err, &failed) {
		return nil, 0, err
	}
	return out, cmd.ProcessState.ExitCode(), ctx.Err() // if it was killed, its output is incomplete
}
