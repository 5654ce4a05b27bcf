package longevity

import (
	"context"
	"errors"
	"fmt"
	"os"

	"quoin.dev/quoin/internal/launch"
)

// maxLogBytes is the size at which a log is rotated. One older log is kept.
const maxLogBytes = 16 << 20

// exited returns an error if a process is not running.
func exited(p *launch.Member) error {
	if p.Running() {
		return nil
	}
	return fmt.Errorf("%s exited with code %d:\n%s", p.Name, p.ExitCode(), p.Tail())
}

// checkProcesses reports and restarts the members that have exited. It fails if the run cannot continue.
func (r *run) checkProcesses(ctx context.Context) error {
	if err := errors.Join(exited(r.member(permanent).Member), exited(r.backup), rotateLog(r.backup)); err != nil {
		return err
	}
	for _, m := range r.all() {
		if err := exited(m.Member); err != nil {
			r.report(ctx, "unexpected exit", err)
			if err := m.Launch(ctx); err != nil {
				return err
			}
		}
	}
	for _, m := range r.all() {
		if _, err := m.header(ctx); err != nil {
			return fmt.Errorf("%s does not serve: %w", m.Name, err)
		}
		if err := rotateLog(m.Member); err != nil {
			return err
		}
	}
	return nil
}

// rotateLog copies and truncates a large log, because its process keeps it open.
func rotateLog(p *launch.Member) error {
	if info, err := os.Stat(p.LogFile); err != nil || info.Size() < maxLogBytes {
		return err
	}
	if err := os.WriteFile(p.LogFile+".1", []byte(p.LogFrom(0)), 0o644); err != nil {
		return err
	}
	return os.Truncate(p.LogFile, 0)
}
