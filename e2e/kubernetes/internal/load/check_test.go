package load

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

var (
	a, b, c = Write{Key: "a", Value: "1", Revision: 2}, Write{Key: "b", Value: "2", Revision: 3}, Write{Key: "c", Value: "3", Revision: 4}
	stored  = map[string]Write{"a": a, "b": b}
)

func TestCheckStored(t *testing.T) {
	g := NewWithT(t)
	g.Expect(checkStored([]Write{b}, stored)).To(Succeed())
	g.Expect(checkStored(nil, stored)).To(MatchError("no write was acknowledged"))
	for _, lost := range []Write{c, {Key: "b", Value: "other", Revision: 3}, {Key: "b", Value: "2", Revision: 9}} {
		g.Expect(checkStored([]Write{a, lost}, stored)).To(MatchError(HavePrefix("1 of 2 acknowledged writes are lost")))
	}
}

func TestCheckWatched(t *testing.T) {
	g := NewWithT(t)
	g.Expect(checkWatched([]Write{a, b}, stored, 3)).To(Succeed())
	g.Expect(checkWatched([]Write{a, b, c}, stored, 3)).To(Succeed(), "a write that timed out is applied after the read")
	g.Expect(checkWatched([]Write{a, b, c}, stored, 4)).To(MatchError(ContainSubstring("but the store has")))
	g.Expect(checkWatched([]Write{b, c}, stored, 3)).To(MatchError("the watcher missed 1 of 2 writes"))
	g.Expect(checkWatched([]Write{b, a}, stored, 3)).To(MatchError(ContainSubstring("after")))
	g.Expect(checkWatched([]Write{a, a, b}, stored, 3)).To(MatchError(ContainSubstring("after")))
}

func TestLongestGap(t *testing.T) {
	g := NewWithT(t)
	writes := []Write{{At: time.Unix(11, 0)}, {At: time.Unix(14, 0)}, {At: time.Unix(15, 0)}}
	from, gap := longestGap(time.Unix(10, 0), writes)
	g.Expect(from).To(Equal(time.Unix(11, 0)))
	g.Expect(gap).To(Equal(3 * time.Second))
	_, gap = longestGap(time.Unix(0, 0), writes)
	g.Expect(gap).To(Equal(11*time.Second), "the time before the first write counts")
}
