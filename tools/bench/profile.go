package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// profiler fetches a CPU profile from the server while a row is measured. Without -cpuprofile it does nothing.
type profiler struct {
	options *options
	member  *member
	name    string
	window  time.Duration // 0 is -duration
	done    chan error
}

func (p *profiler) start(ctx context.Context) {
	if p.options.cpuProfile == "" || p.member.name == echoContender || p.done != nil {
		return
	}
	p.done = make(chan error, 1)
	seconds := max(int(cmp.Or(p.window, p.options.duration)/time.Second), 1)
	go func() { p.done <- p.fetch(ctx, seconds) }()
}

func (p *profiler) wait() error {
	if p.done == nil {
		return nil
	}
	return <-p.done
}

// profilers profile members of one cluster at the same time.
type profilers []*profiler

// startProfiles profiles the first member, which is the leader, and one follower if there is any.
func startProfiles(ctx context.Context, o *options, members []*member, name string, window time.Duration) (all profilers) {
	suffixes := []string{"-leader.pprof", "-follower.pprof"}
	if len(members) == 1 {
		suffixes = []string{".pprof"}
	}
	for i, suffix := range suffixes {
		p := &profiler{options: o, member: members[i], name: name + suffix, window: window}
		p.start(ctx)
		all = append(all, p)
	}
	return all
}

func (all profilers) wait() (err error) {
	for _, p := range all {
		err = errors.Join(err, p.wait())
	}
	return err
}

func (p *profiler) fetch(ctx context.Context, seconds int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(seconds)*time.Second+30*time.Second)
	defer cancel()
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", p.member.address, seconds)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("fetching a CPU profile: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("fetching a CPU profile: %s answers %s", url, resp.Status)
	}
	if err := os.MkdirAll(p.options.cpuProfile, 0o755); err != nil {
		return err
	}
	data, err := io.ReadAll(io.LimitReader(resp.Body, 256<<20))
	if err != nil {
		return fmt.Errorf("fetching a CPU profile: %w", err)
	}
	return os.WriteFile(filepath.Join(p.options.cpuProfile, p.name), data, 0o644)
}
