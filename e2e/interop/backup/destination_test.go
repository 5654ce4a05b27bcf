package backup

import (
	"crypto/sha256"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	inS3        = "s3"
	inDirectory = "directory"

	accessKey, secretKey = "test-access", "test-secret"
)

// A destination is a prefix in a bucket, or a directory. In both, each object is a file below dir.
type destination struct {
	t        *testing.T
	url, dir string
	env      []string // of quoin-backup

	root    string   // holds the bucket
	server  *process // nil for a directory
	address string   // of the server
}

func newDestination(t *testing.T, kind string) *destination {
	return newDestinationIn(t, kind, t.TempDir())
}

func newDestinationIn(t *testing.T, kind, root string) *destination {
	t.Helper()
	d := destination{t: t, root: root, env: []string{
		"HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir(),
		"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey, "AWS_EC2_METADATA_DISABLED=true",
	}}
	must(t, os.Mkdir(filepath.Join(root, "bucket"), 0o700))
	if kind == inS3 {
		d.address = lab.FreeAddress(t)
		d.server = startProcess(t, "versitygw", []string{"ROOT_ACCESS_KEY=" + accessKey, "ROOT_SECRET_KEY=" + secretKey},
			"--port="+d.address, "--quiet", "--keep-alive", "posix", root)
		d.awaitServer()
	}
	return d.withPrefix("backups")
}

// forEachKind runs a test with S3 and with a directory, in parallel with other tests.
func forEachKind(t *testing.T, test func(t *testing.T, kind string)) {
	t.Parallel()
	for _, kind := range []string{inS3, inDirectory} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, kind)
		})
	}
}

func (d *destination) awaitServer() {
	d.t.Helper()
	testkit.WaitFor(d.t, "the S3 server", func() bool {
		d.server.signal(0)
		conn, err := net.Dial("tcp", d.address)
		return err == nil && conn.Close() == nil
	})
}

// withPrefix returns another destination in the same bucket.
func (d destination) withPrefix(prefix string) *destination {
	d.dir = d.root + "/bucket/" + prefix
	d.url = d.dir
	if d.server != nil {
		d.url = "s3://bucket/" + prefix + "?region=us-east-1&endpoint=http://" + d.address
	}
	return &d
}

// withEnv returns the destination with more variables for quoin-backup, which override earlier ones.
func (d destination) withEnv(variables ...string) *destination {
	d.env = append(d.env[:len(d.env):len(d.env)], variables...)
	return &d
}

// withNewKey returns the destination with a fresh encryption key.
func (d *destination) withNewKey() *destination {
	file := filepath.Join(d.t.TempDir(), "key")
	d.succeeds("keygen", file)
	return d.withEnv("QUOIN_BACKUP_AGE_IDENTITY=" + file)
}

// files returns the paths of the objects that match a pattern. Those of one timeline and kind are sorted by time.
func (d *destination) files(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(d.dir, pattern))
	must(d.t, err)
	return paths
}

// checksums returns those of all files below dir, by path.
func checksums(t *testing.T, dir string) map[string][sha256.Size]byte {
	t.Helper()
	sums := map[string][sha256.Size]byte{}
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path] = sha256.Sum256(content)
		return err
	}))
	return sums
}

// smallDisk returns a file system of 2 MiB, or skips the test.
func smallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a tmpfs: %v: %s", err, out)
	}
	t.Cleanup(func() { must(t, exec.Command("umount", "--lazy", dir).Run()) })
	return dir
}

func remount(t *testing.T, dir, option string) {
	t.Helper()
	must(t, exec.Command("mount", "-o", "remount,"+option, dir).Run())
}
