package member

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/vfs"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/storage/state/legacy"
)

const v2AuthWarning = "v2 authentication"

func TestTakeoverWarnsOfV2Auth(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for _, enabled := range []string{"true", "false"} {
			w := NewWithT(t)
			cfg := heldAt(t, legacy.Etcd35, nil, v2Entry("PUT", "/2/enabled", enabled), v2Entry("PUT", "/1/foo", "bar"))
			openAsEtcd(t, cfg)
			warns := ContainSubstring(v2AuthWarning)
			if enabled == "false" {
				warns = Not(warns)
			}
			w.Expect(startError(t, cfg)).To(MatchError(warns))

			cfg.Storage.DropV2 = true
			w.Expect(datadir.Check(vfs.OS(), cfg)).To(HaveField("V2Auth", enabled == "true"))
			core, logs := observer.New(zap.WarnLevel)
			m := startWith(t, Options{Config: cfg, Logger: zap.New(core)})
			w.Eventually(m.ready, soon).Should(BeClosed())
			w.Expect(logs.FilterMessageSnippet(v2AuthWarning).Len() > 0).To(Equal(enabled == "true"))
		}
	})
}

func TestMigratedMemberWarnsOfV2Auth(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		core, logs := observer.New(zap.WarnLevel)
		m := startWith(t, Options{Config: heldAt(t, legacy.Etcd35, nil), Logger: zap.New(core)})
		w.Eventually(m.ready, soon).Should(BeClosed())
		for warnings, enabled := range []string{"false", "true"} {
			w.Expect(m.Node.Propose(raftnode.Proposal{Data: v2Entry("PUT", "/2/enabled", enabled)})).To(Succeed())
			m.put(t, "k", "later")
			w.Expect(logs.FilterMessageSnippet(v2AuthWarning).Len()).To(Equal(warnings))
		}
	})
}
