package command

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/internal/console"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

type consoleFlags struct {
	console.Options
	port uint16
	open bool
}

func (a *app) consoleCommand() *cobra.Command {
	var f consoleFlags
	cmd := &cobra.Command{
		Use:     "console",
		GroupID: groupUtility,
		Short:   "Open a web console for the cluster",
		Long: "Serve a web console on a loopback port until interrupted. It shows the cluster's health, keys, leases, users and members.\n" +
			"It uses the same credentials as any other command, and never passes them to the browser. You log in with a one-time code.\n\n" +
			"The console is read-only unless --write is set. Each change is previewed, and applied only when you confirm it.",
		Example: cli.Examples(a.Name, "console", "console --write --user root", "console --open=false --port 8379"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) > 0 || f.Separator == "" {
				return cli.BadArgs("console takes no arguments, and --separator must not be empty")
			}
			if _, err := a.setup(cmd, false); err != nil {
				return err
			}
			if f.Cluster, err = a.clientConfig(); err != nil {
				return err
			}
			f.Timeout, f.Shell = a.flags.commandTimeout, a.describeShell(cmd, f.Cluster, true)
			return a.console(f)
		},
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.Write, "write", false, "allow changes")
	fs.BoolVar(&f.open, "open", true, "open a browser")
	fs.Uint16Var(&f.port, "port", 0, "loopback port to listen on; 0 picks a free port")
	fs.StringVar(&f.Separator, "separator", "/", "separator that splits keys into folders")
	return cmd
}

func (a *app) console(f consoleFlags) error {
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", f.port))
	if err != nil {
		return failed(fmt.Errorf("%w; choose another --port", err))
	}
	defer l.Close()
	f.Host = l.Addr().String()
	c, err := console.New(f.Options)
	if err != nil {
		return failed(err)
	}
	defer c.Close()
	ctx, stop := a.Interruptible(a.ctx)
	defer stop()
	server, served := &http.Server{Handler: c, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}, make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	defer server.Close()
	if f.open {
		openBrowser("http://" + f.Host + "/") // without the code, since other users can read a command line
	}
	for enter := a.enterPressed(ctx); ; {
		code := c.NewCode()
		plain.Fprintf(a.Stdout, "Open http://%s/#code=%s\nor enter this code on the page: %s\n"+
			"The code is valid once, for %.0f minutes. Press Enter for a new code, or Ctrl-C to quit.\n",
			f.Host, code, code, console.CodeLifetime.Minutes())
		select {
		case <-enter:
		case <-ctx.Done():
			return nil
		case err := <-served:
			return failed(err)
		}
	}
}

func (a *app) enterPressed(ctx context.Context) <-chan struct{} {
	ignoreBackgroundReads()
	pressed := make(chan struct{})
	go func() {
		for lines := bufio.NewScanner(a.text); lines.Scan(); {
			select {
			case pressed <- struct{}{}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return pressed
}

// openBrowser ignores failures, since the address is printed too.
func openBrowser(url string) {
	cmd := exec.Command("xdg-open", url)
	switch {
	case runtime.GOOS == "darwin":
		cmd = exec.Command("open", url)
	case runtime.GOOS == "windows":
		cmd = exec.Command("rundll32", "url.dll,FileProtocolHandler", url)
	case os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") == "":
		return
	}
	cmd.Env = slices.DeleteFunc(os.Environ(), func(pair string) bool { return strings.HasPrefix(pair, envPrefix) }) // credentials
	go func() { _ = cmd.Run() }()
}
