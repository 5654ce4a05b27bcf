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

	"quoin.dev/client"
	"quoin.dev/ctl/internal/console"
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
		Short:   "Opens a web page for the cluster on this machine",
		Long: "Serves a web page with the cluster's health, keys, leases, users and members on a loopback port, until it is interrupted.\n" +
			"It uses the same credentials as any other command, and never passes them to the browser. A one-time code opens the page.\n\n" +
			"It only reads, unless --write is given. Each change is then shown first, and made when you confirm it.",
		Example: examples(a.Name, "console", "console --write --user root", "console --open=false --port 8379"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) > 0 || f.Separator == "" {
				return badArgs("console takes no arguments, and --separator must not be empty")
			}
			if _, err := a.setup(cmd, false); err != nil {
				return err
			}
			if f.Cluster, err = a.clientConfig(); err != nil {
				return err
			}
			f.Timeout, f.Command = a.flags.commandTimeout, a.connectionArgs(cmd, f.Cluster)
			return a.console(f)
		},
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.Write, "write", false, "allow changes")
	fs.BoolVar(&f.open, "open", true, "start a browser")
	fs.Uint16Var(&f.port, "port", 0, "loopback port (0: a random one)")
	fs.StringVar(&f.Separator, "separator", "/", "what ends the name of a folder in a key")
	return cmd
}

// connectionArgs returns the program with those of the given flags that another command needs too, and that are no secret.
func (a *app) connectionArgs(cmd *cobra.Command, cfg client.Config) []string {
	args := []string{a.Name}
	for _, name := range []string{"cacert", "cert", "key", "tls-server-name", "insecure-transport", "insecure-skip-tls-verify"} {
		if f := cmd.Flag(name); f.Changed {
			args = append(args, "--"+name+"="+f.Value.String())
		}
	}
	if cmd.Flag("user").Changed {
		args = append(args, "--user="+cfg.Username)
	}
	return args
}

func (a *app) console(f consoleFlags) error {
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", f.port))
	if err != nil {
		return failed(fmt.Errorf("%w: choose another --port", err))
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
		fmt.Fprintf(a.Stdout, "Open http://%s/#code=%s\nor enter this code on the page: %s\nIt works once, within %.0f minutes. Enter gives a new one, Ctrl-C quits.\n",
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
		for lines := bufio.NewScanner(a.stdin); lines.Scan(); {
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
