package command

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A site is a member and a directory for its backups.
type site struct {
	*fakeMember
	t   *testing.T
	dir string
	env map[string]string
}

func newSite(t *testing.T) *site {
	s := &site{fakeMember: startMember(t), t: t, dir: t.TempDir()}
	s.env = map[string]string{"QUOIN_BACKUP_TO": s.dir, "QUOIN_BACKUP_TEMP_DIR": t.TempDir(), "ETCDCTL_ENDPOINTS": s.addr}
	return s
}

func (s *site) execute(ctx context.Context, code int, want string, args ...string) string {
	s.t.Helper()
	var out strings.Builder
	got := Run(ctx, Process{Args: args, Getenv: func(name string) string { return s.env[name] }, Stdout: &out, Stderr: &out})
	if got != code || !strings.Contains(out.String(), want) {
		s.t.Errorf("%q: exit code %d, want %d and %q:\n%s", args, got, code, want, &out)
	}
	return out.String()
}

// expect runs a command, which must exit with code and print want.
func (s *site) expect(code int, want string, args ...string) string {
	s.t.Helper()
	return s.execute(s.t.Context(), code, want, args...)
}

// run backs up in the background. It returns when there is a verified copy.
func (s *site) run(args ...string) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.execute(ctx, 0, "", append([]string{"run", "--every=20ms"}, args...)...) })
	s.t.Cleanup(wg.Wait)
	s.await(func(c listed) bool { return c.Verification != nil })
	return func() { cancel(); wg.Wait() }
}

func (s *site) list() (rows []listed) {
	must(0, json.Unmarshal([]byte(s.expect(0, "", "list", "-wjson")), &rows))
	return rows
}

func (s *site) await(ok func(listed) bool) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !slices.ContainsFunc(s.list(), ok); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("still waiting with %+v", s.list())
		}
	}
}

func reaches(revision int64) func(listed) bool {
	return func(c listed) bool { return c.LastRevision == revision }
}

func (s *site) files(pattern string) []string {
	return must(filepath.Glob(filepath.Join(s.dir, "*", "*", pattern)))
}

// fresh returns a path that does not exist.
func (s *site) fresh() string { return filepath.Join(s.t.TempDir(), "new") }
