//go:build linux

// Command proxyload overloads each proxy in a memory cgroup, in front of a member without a limit. It needs root.
//
// A case fails if the kernel kills the proxy, or if a polite client of the gRPC proxy gets an error.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/greedy"
)

// sampleInterval is how often anonymous memory is sampled. The kernel records no peak for it.
const sampleInterval = 10 * time.Millisecond

var (
	binDir   = flag.String("bin", "", "directory with quoin and quoin-proxy (default: build them)")
	limitMiB = flag.Int64("limit", 256, "memory limit of the proxy, in MiB; the data is 30% of that")
	duration = flag.Duration("duration", 10*time.Second, "duration of each case")
	run      = flag.String("run", "", "run only the cases that match this regular expression")
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := runAll(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "proxyload:", err)
		os.Exit(1)
	}
}

func binary(ctx context.Context, pkg string) (string, error) {
	if *binDir != "" {
		return filepath.Join(*binDir, filepath.Base(pkg)), nil
	}
	return build.UnderTest(ctx, pkg)
}

// site is what all cases share.
type site struct {
	dir, proxy string
	member     *launch.Member
	store      greedy.Store
}

func runAll(ctx context.Context) (err error) {
	selected, err := regexp.Compile(*run)
	if err != nil {
		return err
	}
	s := site{store: greedy.Store{Keys: int(*limitMiB) * 300}}
	if s.dir, err = os.MkdirTemp("", "quoin-proxyload-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	if s.proxy, err = binary(ctx, build.Proxy); err != nil {
		return err
	}
	server, err := binary(ctx, build.Server)
	if err != nil {
		return err
	}
	if s.member, err = launch.New(ctx, "member", server, s.dir, "http"); err != nil {
		return err
	}
	s.member.Flags = []string{"--unsafe-no-fsync", "--quota-backend-bytes=8589934592"}
	launch.Bootstrap(s.member)
	defer s.member.Kill()
	if err := launch.Start(ctx, s.member); err != nil {
		return err
	}
	if err := s.store.Fill(ctx, s.member.Endpoint()); err != nil {
		return err
	}
	var failures []error
	for _, c := range cases() {
		if selected.MatchString(c.name) && ctx.Err() == nil {
			if err := s.run(ctx, c); err != nil {
				failures = append(failures, fmt.Errorf("%s: %w", c.name, err))
			}
		}
	}
	return errors.Join(append(failures, ctx.Err())...)
}

// run starts a proxy, runs one case against it, and prints a line.
func (s site) run(ctx context.Context, c loadCase) error {
	group, err := cgroup.New(*limitMiB << 20)
	if err != nil {
		return err
	}
	defer group.Remove()
	proxy, err := launch.New(ctx, c.name, s.proxy, s.dir, "http")
	if err != nil {
		return err
	}
	proxy.Command = append(c.command, "--endpoints="+s.member.Endpoint(), "--listen-addr="+proxy.Endpoint())
	proxy.Wrapper, proxy.Env = group.Command(0), []string{"GOGC="}
	defer proxy.Kill()
	if err := proxy.Launch(ctx); err != nil {
		return err
	}
	if err := proxy.WaitUntil(ctx, launch.PollInterval, func() error { return fetch(ctx, "GET", proxy.ClientURL+"/version", "") }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, *duration)
	defer cancel()
	var peakBytes int64
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(sampleInterval) {
			bytes, _ := group.AnonBytes() // Kills reports a missing group
			peakBytes = max(peakBytes, bytes)
		}
	})
	summary, err := c.load(ctx, s.store, proxy.Endpoint())
	cancel()
	running.Wait()
	if kills, killsErr := group.Kills(); kills > 0 || !proxy.Running() || killsErr != nil {
		err = cmp.Or(killsErr, errors.New("the proxy was killed or has exited"))
	}
	fmt.Printf("%-28s %4d MiB  %s  %v\n", c.name, peakBytes>>20, summary, cmp.Or[any](err, "ok"))
	return err
}
