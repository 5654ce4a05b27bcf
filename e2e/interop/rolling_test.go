package interop

import (
	"os"
	"testing"

	"quoin.dev/quoin/e2e/interop/lab"
)

// TestRollingReplacement takes a cluster of etcd to the server under test and back, one member after the other, while clients
// write: a write that was acknowledged is there once, one of unknown fate at most once.
func TestRollingReplacement(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	t.Run("on the same directories", func(t *testing.T) {
		t.Parallel()
		rollInPlace(t, lab.Etcd, subject)
	})
	t.Run("by new members", func(t *testing.T) {
		t.Parallel()
		c := lab.StartCluster(t, lab.Etcd, lab.Etcd, lab.Etcd)
		all := c.Members
		var next []*lab.Member
		for range 6 {
			next = append(next, c.Newcomer(t))
		}
		w := lab.StartWrites(t, "rolling/", 0, append(append([]*lab.Member{}, all...), next...))
		for i, m := range next {
			kind := subject
			if i >= 3 {
				kind = lab.Etcd
			}
			gone, at := all[0], all[1]
			if i%3 == 1 { // the leader, too
				gone = lab.LeaderOf(t, all...)
				at = others(all, gone)[0]
			}
			w.Reach(t, 50)
			lab.RemoveMember(t, at, idOf(t, gone))
			gone.AwaitEnd(t)
			w.Reach(t, 50)
			all = others(all, gone)
			lab.AddMember(t, all[0], m, false)
			m.Start(t, kind)
			all = append(all, m)
			awaitName(t, m)
			expectEqualLists(t, all...)
		}
		w.Reach(t, 100)
		verifyWrites(t, w, all)
	})
}

func TestRollingUpgradeFromTheLatestRelease(t *testing.T) {
	if os.Getenv("INTEROP_OTHERS") == "" {
		t.Skip("INTEROP_OTHERS is not set")
	}
	t.Parallel()
	rollInPlace(t, lab.Released, lab.Quoin)
}

// rollInPlace restarts each member of a cluster with another binary, and then with the original one, while clients write.
func rollInPlace(t *testing.T, from, to lab.Kind) {
	t.Helper()
	c := lab.StartCluster(t, from, from, from)
	w := lab.StartWrites(t, "rolling/", 0, c.Members)
	for _, kind := range []lab.Kind{to, from} {
		for i, m := range c.Members {
			w.Reach(t, 100)
			if i == 1 {
				m.Kill(t)
			} else {
				m.Stop(t)
			}
			w.Reach(t, 50) // the others go on
			m.Start(t, kind)
			w.Reach(t, 50)
			lab.LeaderOf(t, c.Members...)
		}
	}
	verifyWrites(t, w, c.Members)
}

// verifyWrites ends a load and compares the members with it, and with each other.
func verifyWrites(t *testing.T, w *lab.Writes, members []*lab.Member) {
	t.Helper()
	expectEqualMembers(t, members, w.Prefix, len(w.Verify(t, members)))
}
