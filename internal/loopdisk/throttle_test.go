package loopdisk

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/internal/cgroup"
)

func newThrottle(t *testing.T) *Throttle {
	t.Helper()
	throttle, err := mount(t).NewThrottle(0)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() {
		if err := throttle.Remove(); err != nil {
			t.Error(err)
		}
	})
	return throttle
}

// dd returns a command that writes blocks of 64 KiB to the disk, and syncs each.
func dd(d *Disk, blocks string) []string {
	return []string{"dd", "if=/dev/zero", "of=" + filepath.Join(d.Dir, "file"), "bs=64K", "count=" + blocks, "oflag=dsync"}
}

func TestThrottleSetsThePaceOfItsProcesses(t *testing.T) {
	throttle := newThrottle(t)
	for _, writes := range []cgroup.IO{{Bytes: 1e6}, {Operations: 16}} {
		for _, inside := range []bool{true, false} {
			verify, err := throttle.Limit(cgroup.IOLimit{Write: writes})
			if err != nil {
				t.Fatal(err)
			}
			argv, began := dd(throttle.disk, "16"), time.Now()
			if inside {
				argv = throttle.Command(0, argv...)
			}
			if err := run(argv[0], argv[1:]...); err != nil {
				t.Fatal(err)
			}
			took := time.Since(began)
			if evidence, err := verify(); inside != (err == nil) || inside && took < 700*time.Millisecond {
				t.Errorf("%+v, inside the group: %t: took %v: %s, %v", writes, inside, took, evidence, err)
			}
		}
	}
}

func TestCheckRate(t *testing.T) {
	for name, test := range map[string]struct {
		submitted, completed int64
		ok                   bool
	}{
		"at the limit":               {2000, 2000, true},
		"a large write waits":        {50_000, 100, true},
		"the kernel writes much":     {2000, 50_000, true},
		"the process is nearly idle": {400, 400, false},
		"the process is in no group": {0, 2000, false},
		"the limit is not in effect": {5000, 5000, false},
	} {
		_, err := checkRate(cgroup.IO{Bytes: test.submitted}, cgroup.IO{Bytes: test.completed}, 2*time.Second, cgroup.IO{Bytes: 1000, Operations: 100})
		if test.ok != (err == nil) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAKilledProcessLeavesNoThrottleAndNoMount(t *testing.T) {
	const variable = "LOOPDISK_TEST_THROTTLE"
	if dir := os.Getenv(variable); dir != "" {
		throttleAndDie(t, dir)
	}
	newThrottle(t) // or skip
	dir := filepath.Join(t.TempDir(), "disk")
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"="+dir)
	out, err := child.CombinedOutput()
	if err == nil || err.Error() != "signal: killed" {
		t.Fatalf("%v: %s", err, out)
	}
	testkit.WaitNoError(t, "remove the cgroup and the mount", func() error {
		mounts, err := os.ReadFile("/proc/self/mounts")
		if _, statErr := os.Stat(string(out)); statErr == nil || strings.Contains(string(mounts), dir) {
			return os.ErrExist
		}
		return err
	})
}

// throttleAndDie prints a file of a cgroup whose process would write for hours.
func throttleAndDie(t *testing.T, dir string) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	d, err := Mount(dir)
	must(err)
	throttle, err := d.NewThrottle(0)
	must(err)
	must(throttle.LimitIO(cgroup.IOLimit{Write: cgroup.IO{Bytes: 1000}}))
	argv := throttle.Command(0, dd(d, "160")...)
	must(exec.Command(argv[0], argv[1:]...).Start())
	testkit.WaitNoError(t, "start writing", func() error {
		_, err := os.Stat(filepath.Join(dir, "file"))
		return err
	})
	_, err = os.Stdout.WriteString(argv[3])
	must(err)
	must(syscall.Kill(os.Getpid(), syscall.SIGKILL))
}
