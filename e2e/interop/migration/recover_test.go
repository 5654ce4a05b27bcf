package migration

import (
	"net/http"
	"strings"
	"testing"

	"quoin.dev/quoin/e2e/interop/lab"
)

func TestRecoveredMemberOfOldEtcd(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		c := startOld(t, old, 2)
		survivor := c.Members[0]
		put(t, survivor, "kept")
		want := allKeys(t, survivor)
		for _, m := range c.Members {
			m.Kill(t)
		}
		run(t, "quoinutl", "recover", "--data-dir", survivor.Dir)
		want.Header.Revision += 1_000_000_000
		for _, kind := range []lab.Kind{old, lab.Quoin, old} {
			survivor.Start(t, kind)
			expectKeys(t, survivor, want)
			put(t, survivor, "later")
			want = allKeys(t, survivor)
			survivor.Kill(t)
		}
	}, lab.Etcd34)
}

func TestRecoverDoesNotDiscardV2Keys(t *testing.T) {
	eachOld(t, func(t *testing.T, old lab.Kind) {
		c := startOld(t, old, 2, "--enable-v2")
		survivor := c.Members[0]
		requestV2(t, survivor, http.MethodPut)
		for _, m := range c.Members {
			m.Kill(t)
		}
		if out := lab.Run(t, "quoinutl", "", "recover", "--data-dir", survivor.Dir); !strings.Contains(out.Stderr, "--force-new-cluster") {
			t.Errorf("got %+v", out)
		}
	}, lab.Etcd34)
}
