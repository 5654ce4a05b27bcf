package apptest_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quoin.dev/quoin/internal/build"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// lab is a run of `quoin-lab exec` in an empty directory, with quoinctl and the samples in PATH.
type lab struct {
	*exec.Cmd
	t      *testing.T
	temp   string
	output strings.Builder
}

func newLab(t *testing.T, args ...string) *lab {
	bin := t.TempDir()
	for _, pkg := range []string{"quoin.dev/quoin/robustness/cmd/quoin-lab", "quoin.dev/quoin/robustness/samples", build.Server, build.Ctl, build.Utl} {
		binary := must(build.Native(t.Context(), build.Spec{Package: pkg}))
		must(0, os.Symlink(binary, filepath.Join(bin, filepath.Base(binary))))
	}
	l := &lab{t: t, temp: t.TempDir()}
	l.Cmd = exec.CommandContext(t.Context(), filepath.Join(bin, "quoin-lab"), slices.Concat([]string{"exec", "--timeout=5m"}, args)...)
	l.Dir, l.Env = t.TempDir(), []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "TMPDIR=" + l.temp}
	l.Stdout, l.Stderr = &l.output, &l.output
	return l
}

// expect waits for the run, which it starts if necessary, and checks its exit code, its output and that it left no file.
func (l *lab) expect(code int, texts ...string) {
	l.t.Helper()
	if l.Process == nil {
		must(0, l.Start())
	}
	if err := l.Wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		l.t.Fatal(err)
	}
	l.t.Logf("%.20000s", &l.output)
	if got := l.ProcessState.ExitCode(); got != code {
		l.t.Errorf("exit code %d, want %d", got, code)
	}
	for _, text := range texts {
		if !strings.Contains(l.output.String(), text) {
			l.t.Errorf("the output lacks %q", text)
		}
	}
	if !l.clean() {
		l.t.Error("the run left files behind")
	}
}

func (l *lab) clean() bool {
	return len(must(os.ReadDir(l.temp)))+len(must(os.ReadDir(l.Dir))) == 0
}
