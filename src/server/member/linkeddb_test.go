//go:build unix

package member

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

// otherDisk returns a directory that a rename from the test's own cannot reach, if the machine has one.
func otherDisk(t *testing.T) string {
	probe := filepath.Join(t.TempDir(), "probe")
	for _, parent := range []string{"/dev/shm", "/var/tmp"} {
		dir, err := os.MkdirTemp(parent, "quoin-test-")
		if err != nil {
			continue
		}
		t.Cleanup(func() { noError(t, os.RemoveAll(dir)) })
		noError(t, os.WriteFile(probe, nil, 0o600))
		if os.Rename(probe, filepath.Join(dir, "probe")) != nil {
			return dir
		}
	}
	return t.TempDir()
}

func TestLinkedDatabaseStaysOnItsDisk(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string]func(t *testing.T, c *trio, target string){
		"defragmentation": func(t *testing.T, c *trio, _ string) {
			c.startSmall(t, 2)
			_, _, err := c.members[2].backend().Defragment(t.Context())
			noError(t, err)
		},
		"snapshot": func(t *testing.T, c *trio, _ string) {
			for range 5 {
				c.fill(t, 0)
			}
			c.startSmall(t, 2)
		},
		"repair": func(t *testing.T, c *trio, target string) {
			flipCanary(t, target)
			noError(t, c.startRepairing(t, 2).wait(t))
			NewWithT(t).Expect(os.Lstat(setAside(c.cfgs[2], "db")[0])).To(HaveField("Mode()", os.FileMode(0o600)))
		},
	} {
		for disk, dir := range map[string]func(*testing.T) string{"same disk": (*testing.T).TempDir, "other disk": otherDisk} {
			runSimulated(t, name+", "+disk, func(t *testing.T) {
				w, c := NewWithT(t), canaryTrio(t)
				c.stop(2)
				link, target := dbOf(c.cfgs[2]), filepath.Join(dir(t), "m2.db")
				copyFile(t, link, target)
				noError(t, os.Remove(link))
				noError(t, os.Symlink(target, link))
				leftover, foreign := target+".quoin-tmp.1", target+".tmp.1"
				noError(t, os.WriteFile(leftover, nil, 0o600))
				noError(t, os.WriteFile(foreign, nil, 0o600))
				old, err := os.Open(target) // keeps its inode number in use
				noError(t, err)
				defer old.Close()

				replace(t, c, target)
				c.members[2].put(t, "latest", "written-afterwards")
				c.stop(2)

				w.Expect(os.Readlink(link)).To(Equal(target))
				w.Expect(os.ReadFile(target)).To(ContainSubstring("written-afterwards"))
				w.Expect(filepath.Glob(target + "*")).To(ConsistOf(target, foreign))
				before, _ := old.Stat()
				after, _ := os.Stat(target)
				w.Expect(os.SameFile(before, after)).To(BeFalse(), "the file was replaced")
			})
		}
	}
}
