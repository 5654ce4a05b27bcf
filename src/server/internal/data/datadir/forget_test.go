package datadir

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
)

// If the file counted as absent, a half-emptied directory could start as a member that remembers everything.
func TestUnreadableDecisionToForgetIsAnError(t *testing.T) {
	w := NewWithT(t)
	d := new(Dir)
	d.Config, d.FS = config.Default(), vfs.OS()
	d.Config.DataDir = t.TempDir()
	w.Expect(d.completeForget()).To(Succeed())
	path := layout.Forget.Path(d.Config.MemberDir())
	w.Expect(os.MkdirAll(path, 0o700)).To(Succeed()) // reading it fails, also for root
	w.Expect(d.completeForget()).To(MatchError(ContainSubstring(path)))
}
