package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"heraldlb.io/herald/internal/cli/web"
)

func (a *app) ui() *cobra.Command {
	var noOpen bool
	var port int
	var file string
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Show the cluster in the browser, as it changes",
		Long: `Show the cluster in the browser: Services, their problems, nodes, routers, pools and events.
The page is served on this machine only, to those who know its address. It reads the cluster with your own permissions.
It changes nothing.`,
		Example: "heraldctl ui",
		Args:    takes("", 0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if file != "" {
				return a.savePage(cmd.Context(), file)
			}
			return a.serve(cmd.Context(), port, !noOpen)
		},
	}
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "only print the address of the page, and open no browser")
	cmd.Flags().IntVar(&port, "port", 0, "port on this machine; 0: any that is free")
	cmd.Flags().StringVar(&file, "snapshot", "", "write the page as it is now to a `file`, for example for a ticket, and exit")
	return cmd
}

// shown are the parts of the cluster on the page.
var shown = want{needed: []part{configuration},
	useful: []part{services, externalIPs, apiServers, endpointSlices, nodes, namespaces, speakerStates, speakerProbes,
		daemonSet, announcementSlices, events, lease}}

func (a *app) savePage(ctx context.Context, name string) error {
	s, _, err := a.snapshot(ctx, shown)
	if err != nil {
		return err
	}
	file, err := createPrivate(name)
	if err != nil {
		return err
	}
	if err := errors.Join(web.Write(file, s), file.Close()); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), os.Remove(name))
	}
	fmt.Fprintln(a.Out, name, "written")
	return nil
}

// serve serves the page until ctx is done.
func (a *app) serve(ctx context.Context, port int, open bool) error {
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return fmt.Errorf("serve the page: %w: choose another --port", err)
	}
	defer listener.Close()
	f, err := a.follow(ctx, shown)
	if err != nil {
		return err
	}
	page := web.NewServer(f, listener.Addr().String())
	server := &http.Server{Handler: page, ReadHeaderTimeout: 10 * time.Second, BaseContext: func(net.Listener) context.Context { return ctx }}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	fmt.Fprintf(a.Out, "%s\nPress Ctrl-C to stop.\n", page.URL())
	if open {
		dir, err := openBrowser(page.URL())
		defer os.RemoveAll(dir)
		if err != nil {
			fmt.Fprintf(a.Err, "cannot open a browser: %v: open the address above\n", err)
		}
	}
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve the page: %w", err)
	}
	return nil
}

// openBrowser opens a URL in the user's browser. The URL contains a secret, and other users can see the arguments of processes, so the
// browser reads it from a file. The caller removes the directory of this file.
func openBrowser(url string) (dir string, err error) {
	home, err := os.UserHomeDir() // browsers in a sandbox, such as snaps, cannot read the system's temporary directory
	if err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(home, "heraldctl-ui-"); err != nil {
		return "", err
	}
	file := filepath.Join(dir, "herald.html")
	if err := os.WriteFile(file, fmt.Appendf(nil, `<!doctype html><meta http-equiv="refresh" content="0; url=%s">`, url), 0o600); err != nil {
		return dir, err
	}
	command := []string{"xdg-open"}
	switch runtime.GOOS {
	case "darwin":
		command = []string{"open"}
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler"}
	}
	return dir, exec.Command(command[0], append(command[1:], file)...).Start()
}
