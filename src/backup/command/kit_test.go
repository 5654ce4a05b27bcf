package command

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"quoin.dev/pkg/testkit"
)

// TestMain keeps the S3 library away from this machine's credentials and from the metadata service.
func TestMain(m *testing.M) {
	os.Setenv("AWS_ACCESS_KEY_ID", "id")
	os.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	minio.DefaultRetryUnit = time.Millisecond
	m.Run()
}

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

func (s *site) try(ctx context.Context, args ...string) (code int, output string) {
	var out strings.Builder
	code = Run(ctx, Process{Args: args, Getenv: func(name string) string { return s.env[name] }, Stdout: &out, Stderr: &out})
	return code, out.String()
}

func (s *site) execute(ctx context.Context, code int, want string, args ...string) string {
	s.t.Helper()
	got, out := s.try(ctx, args...)
	if got != code || !strings.Contains(out, want) {
		s.t.Errorf("%q: exit code %d, want %d and %q:\n%s", args, got, code, want, out)
	}
	return out
}

// expect runs a command, which must exit with code and print want.
func (s *site) expect(code int, want string, args ...string) string {
	s.t.Helper()
	return s.execute(s.t.Context(), code, want, args...)
}

// start backs up in the background.
func (s *site) start(args ...string) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		out := s.execute(ctx, 0, "", append([]string{"run", "--every=20ms"}, args...)...)
		s.t.Logf("%.3000s", out)
	})
	s.t.Cleanup(wg.Wait)
	return func() { cancel(); wg.Wait() }
}

// run is like start, but returns when there is a verified copy.
func (s *site) run(args ...string) (stop func()) {
	stop = s.start(args...)
	s.await(func(c listed) bool { return c.Verification != nil })
	return stop
}

func (s *site) list() (rows []listed) {
	must(0, json.Unmarshal([]byte(s.expect(0, "", "list", "-wjson")), &rows))
	return rows
}

func (s *site) await(ok func(listed) bool) {
	s.t.Helper()
	testkit.WaitNoError(s.t, "a matching copy", func() error {
		if copies := s.list(); !slices.ContainsFunc(copies, ok) {
			return fmt.Errorf("found %+v", copies)
		}
		return nil
	})
}

func reaches(revision int64) func(listed) bool {
	return func(c listed) bool { return c.LastRevision == revision }
}

func (s *site) files(pattern string) []string {
	return must(filepath.Glob(filepath.Join(s.dir, "*", "*", pattern)))
}

// fresh returns a path that does not exist.
func (s *site) fresh() string { return filepath.Join(s.t.TempDir(), "new") }
