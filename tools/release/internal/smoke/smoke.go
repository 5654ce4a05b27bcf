// Package smoke installs and runs the files of a built release, as a user on this platform would.
package smoke

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/tools/release/provenance"
	"quoin.dev/quoin/tools/release/sums"
)

// timeout bounds the whole test.
const timeout = 5 * time.Minute

// Options configure Test.
type Options struct {
	Prefix   string // where to install; empty means a temporary directory
	NoImage  bool   // skip the images, which need Docker
	Progress func(line string)
}

// Test checks the sums of the release in dir, installs it with its own install.sh, and writes and reads a key. On Linux
// it does the same with the images.
func Test(ctx context.Context, dir string, o Options) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if err := sums.Check(dir); err != nil {
		return err
	}
	p, err := provenance.Read(dir)
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "quoin-smoke-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	if o.Prefix == "" {
		o.Prefix = tmp
	}
	from := url.URL{Scheme: "file", Path: dir}
	if _, err := output(ctx, "sh", filepath.Join(dir, "install.sh"), "--url", from.String(), "--version", p.Version, "--prefix", o.Prefix); err != nil {
		return err
	}
	if err := testBinaries(ctx, filepath.Join(o.Prefix, "bin"), tmp, p.Version); err != nil {
		return fmt.Errorf("archive: %w", err)
	}
	o.Progress("ok: install.sh installs the archive, and its server stores a key")
	if o.NoImage || runtime.GOOS != "linux" {
		return nil
	}
	return testImages(ctx, dir, filepath.Join(tmp, "layouts"), p.Version, o.Progress)
}

func testBinaries(ctx context.Context, bin, dir, version string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	m, err := launch.New(ctx, "default", filepath.Join(bin, "quoin"), dir, "http")
	if err != nil {
		return err
	}
	launch.Bootstrap(m)
	defer m.Kill()
	if err := m.Launch(ctx); err != nil {
		return err
	}
	go func() {
		<-m.Ended()
		cancel(errors.New("the server exited"))
	}()
	err = exercise(ctx, version, func(program string, args ...string) (string, error) {
		if program == "quoinctl" {
			args = append([]string{"--endpoints", m.ClientURL}, args...)
		}
		return output(ctx, filepath.Join(bin, program), args...)
	})
	if err != nil {
		return fmt.Errorf("%w\nserver log:\n%s", err, m.Tail())
	}
	return nil
}

// exercise waits for a starting server, writes and reads a key, and checks the version.
func exercise(ctx context.Context, version string, run func(program string, args ...string) (string, error)) error {
	const attempts, pause = 20, 250 * time.Millisecond
	for attempt := 1; ; attempt++ {
		_, err := run("quoinctl", "put", "greeting", "hello")
		if err == nil {
			break
		}
		if attempt == attempts {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
	got, err := run("quoinctl", "get", "greeting", "--print-value-only")
	if err != nil {
		return err
	}
	if got != "hello" {
		return fmt.Errorf("wrote hello, but read %q", got)
	}
	if got, err = run("quoin", "--version"); err != nil {
		return err
	}
	if !strings.Contains(got+"\n", "quoin Version: "+version+"\n") {
		return fmt.Errorf("expected version %s, but quoin --version prints:\n%s", version, got)
	}
	return nil
}

// output runs a command and returns its standard output.
func output(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}
