// Command demo starts a cluster on this machine and shows Herald's main functions: Services of three types with real
// requests, an address from DHCP, one that follows its pod, connections that survive a move of their address, and what a
// client notices when the owner of an address or one of a router's next hops dies. Each line of its output describes
// something that has just happened. It exits with 1 if a step fails.
//
// The cluster stays up, so that the reader can try more.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"heraldlb.io/herald/e2etest/install"
	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/wait"
)

const nodes = 3

func main() {
	lab.Main()
	name := flag.String("name", "demo", "name of the lab to start; a lab of an earlier demo is removed first")
	containers := flag.Bool("containers", false, "run Kubernetes itself, with containers; it takes a quarter of an hour to be built the first time")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, *name, *containers); err != nil {
		fmt.Fprintln(os.Stderr, "\nerror:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, name string, containers bool) error {
	root, err := install.Root()
	if err != nil {
		return err
	}
	options := lab.Options{Name: name, Nodes: nodes, Out: os.Stdout}
	if containers {
		options.Images, err = install.Images(root)
	} else {
		options.Light, options.Programs = true, install.Programs(root)
	}
	if err != nil {
		return err
	}
	if old, err := lab.Open(name); err == nil {
		fmt.Printf("Removing lab %s of an earlier demo.\n", name)
		if err := old.Down(ctx); err != nil {
			return err
		}
	}
	title("Start a cluster on this machine: %d nodes, a client on their network, a remote client behind a router", nodes)
	l, err := lab.Up(ctx, options)
	if err != nil {
		return err
	}
	show := &show{lab: l, root: root}
	for _, part := range []func(context.Context) error{
		show.install, show.clusterIP, show.nodePort, show.loadBalancer, show.dhcp,
		show.follow, show.steering, show.failover, show.survivors, show.routers,
	} {
		if err := part(ctx); err != nil {
			if ctx.Err() != nil { // Ctrl-C: remove the lab
				return errors.Join(errors.New("interrupted"), l.Down(context.WithoutCancel(ctx)))
			}
			return fmt.Errorf("%w\nThe lab is still running: bin/lab --name %s kubectl get pods -A; remove it with bin/lab down --name %s", err, name, name)
		}
	}
	show.next(name)
	return nil
}

// title prints the title of a part.
func title(format string, args ...any) {
	fmt.Printf("\n== %s\n", fmt.Sprintf(format, args...))
}

// say prints a line of a part.
func say(format string, args ...any) {
	fmt.Printf("   %s\n", fmt.Sprintf(format, args...))
}

// await waits until f returns nil, for at most two minutes. After two seconds, it prints every 2 s what is missing.
func await(ctx context.Context, what string, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	start := time.Now()
	printed := start
	err := wait.Until(ctx, func() error {
		err := f(ctx)
		if now := time.Now(); err != nil && now.Sub(printed) > 2*time.Second {
			printed = now
			say("... %s (%.0f s): %s", what, now.Sub(start).Seconds(), missing(err))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// missing returns in one line why wait goes on. The timeout of one attempt is no failure, and must not read like one. It can
// also come as text, in the answer of a pod.
func missing(err error) string {
	var failed net.Error
	if errors.As(err, &failed) && failed.Timeout() || strings.Contains(err.Error(), context.DeadlineExceeded.Error()) {
		return "still waiting"
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
