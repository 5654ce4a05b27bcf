package member

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/state/apply"
)

func TestOldRevisionsAreCompacted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		cfg.Compaction.Period = 100 * time.Millisecond
		m := startReady(t, cfg)
		compacted := func() (revision int64) {
			_ = m.Store.View(func(s *apply.State) error {
				revision = s.KV.CompactRevision()
				return nil
			})
			return revision
		}
		for _, key := range []string{"a", "b", "c"} {
			m.put(t, key, "1")
		}
		w.Eventually(compacted, soon).Should(BeEquivalentTo(4))
		m.put(t, "d", "1")
		w.Eventually(compacted, soon).Should(BeEquivalentTo(5))
	})
}
