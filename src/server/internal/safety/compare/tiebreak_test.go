package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/mvcc"
)

// revisionHost has a voter for each word, starting with this member, and a revision for each letter. "-" is down, "*" has compacted,
// and "?" is the witness.
func revisionHost(w *world, voters string) (h fakeHost, witness uint64) {
	words := strings.Fields(voters)
	var ids []uint64
	for i, word := range words {
		if ids = append(ids, uint64(i+1)); word[0] == '?' {
			witness = uint64(i + 1)
		}
	}
	ask := func(_ context.Context, id uint64, revision int64) (mvcc.HashKV, error) {
		w.set(func() { w.asked = append(w.asked, fmt.Sprint(id, " at ", revision)) })
		rows := strings.TrimLeft(words[id-1], "*?")
		if rows == "-" || revision > int64(len(rows)) {
			return mvcc.HashKV{}, errors.New("down or behind")
		}
		revision = cmp.Or(revision, int64(len(rows)))
		return mvcc.HashKV{
			Hash: crc32.ChecksumIEEE([]byte(rows[:revision])), HashRevision: revision,
			CompactRevision: int64(strings.Count(words[id-1], "*")),
		}, nil
	}
	h, w.now = w.host(), int64(len(strings.TrimLeft(words[0], "*")))
	h.Voters, h.Others = func() []uint64 { return ids }, func() []uint64 { return ids[1:] }
	h.Ask, h.Hash = ask, func(revision int64) (mvcc.HashKV, error) { return ask(context.Background(), 1, revision) }
	return h, witness
}

func TestCompareRevisions(t *testing.T) {
	for voters, want := range map[string]verdict{
		"abc abc a":         confirmed,
		"abc - -":           undecided,
		"abc - ?x":          undecided,
		"abc abc xbc":       confirmed,
		"abc xbc ?a":        confirmed,
		"abc xbcd a":        confirmed,
		"xbc ab ?a":         outnumbered,
		"abc abx ab":        disputed,
		"abc xbc y":         disputed,
		"abc xbc -":         disputed,
		"*abc *xbc a":       disputed,
		"abc xbc a - -":     disputed,
		"abc xbc abx ab ab": disputed,
		"abc xbc xbc ab a":  confirmed,
		"xbc xbc abc ab a":  outnumbered,
	} {
		w := new(world)
		host, witness := revisionHost(w, voters)
		got := checkerOf(host, Options{}).compareRevisions(t.Context(), host.Voters(), nil, witness, time.Minute)
		if suspected := w.differs > 0; got != want || suspected != (want == outnumbered) {
			t.Errorf("%s: verdict %d, want %d; suspected: %t", voters, got, want, suspected)
		}
	}
}

// A hash may cost a walk over all rows.
func TestOnlyVotersBeyondARevisionHashItAgain(t *testing.T) {
	g, w := NewWithT(t), new(world)
	host, _ := revisionHost(w, "ab abc abcd")
	g.Expect(checkerOf(host, Options{}).MaySend(t.Context(), 3, host.Voters(), time.Minute)).To(BeTrue())
	g.Expect(w.asked).To(ConsistOf("1 at 0", "2 at 0", "3 at 0", "2 at 2", "3 at 2"))
}

func TestVoterThatIsBehindBreaksATieAtStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, w := NewWithT(t), new(world)
		host, _ := revisionHost(w, "abc xbc a")
		g.Expect(decide(t, checkerOf(host, Options{Patience: patience}).Initial)).To(Succeed())
		g.Expect(w.logged()).To(HaveExactElements(skipped, inconsistent, HaveSuffix("passed at the revision of a member that is behind")))
	})
}
