package lineage

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// directoryOf reads words like "a5" as runs: the letter is the ID, and the digit the end. A final "!" marks the last run that served.
func directoryOf(runs string) Directory {
	d := Directory{ID: 1}
	for i, word := range strings.Fields(runs) {
		d.Runs = append(d.Runs, Run{Number: uint64(i + 1), ID: uint64(word[0]), End: uint64(word[1] - '0')})
		if strings.HasSuffix(word, "!") {
			d = d.Serving()
		}
	}
	return d
}

func TestOldRunsAreKeptFromTheOldestPinOn(t *testing.T) {
	d := NewDirectory(0)
	d.Pins = pins{2: 3, 3: 5}
	for range MaxRuns + 4 {
		d = d.Restarted(0)
	}
	NewWithT(t).Expect(d.Kept).To(HaveExactElements(
		HaveField("Number", uint64(3)), HaveField("Number", uint64(4)), HaveField("Number", uint64(5))))
}

func TestMergeOfTwoObservations(t *testing.T) {
	for name, c := range map[string]struct {
		own, other, want string
		lost             bool
	}{
		"the other is later":         {"a5", "a6 b7", "a6 b7", false},
		"the other is earlier":       {"a6 b7", "a5", "a6 b7", false},
		"only this one saw it serve": {"a5!", "a6 b7", "a6! b7", false},
		"a fork":                     {"a5 b6", "a5 x7", "a5 b6", true},
		"the other has served since": {"a5 b6", "a5 x7!", "a5 b6", false},
		"this one has served since":  {"a5 b6!", "a5 x7", "a5 b6!", false},
		"it served only before that": {"a5! b6", "a5! x7", "a5! b6", true},
	} {
		want := directoryOf(c.want)
		want.Lost = c.lost
		NewWithT(t).Expect(merge(directoryOf(c.own), directoryOf(c.other))).To(Equal(want), name)
	}
	served := directoryOf("a5!")
	renewed := served.Renewed(0)
	NewWithT(t).Expect(merge(served, renewed)).To(Equal(renewed), "a new incarnation has not served")
}

func TestServedSinceARollback(t *testing.T) {
	for name, c := range map[string]struct {
		seen, directory string
		want            bool
	}{
		"no rollback":                        {"a5", "a5 b6!", false},
		"the first run after it is serving":  {"a5 b6", "a5 x7!", true},
		"that run has served and stopped":    {"a5 b6", "a5 x7! y8", true},
		"only a run before it has served":    {"a5 b6", "a5! x7 y8", false},
		"a run after a shortened one served": {"a5", "a4 x7! y8", true},
		"only the shortened run has served":  {"a5", "a4! x7", false},
		"a common run has served":            {"a5 b6 c7", "a5 b6! x8", false},
	} {
		NewWithT(t).Expect(directoryOf(c.directory).servedSince(directoryOf(c.seen))).To(Equal(c.want), name)
	}
}

func TestUnusedCopyHasWrittenNothingOfItsOwn(t *testing.T) {
	for runs, want := range map[string]bool{"a4 x4": true, "a5 x5": true, "a6 x6": false, "a4 x5": false} {
		NewWithT(t).Expect(directoryOf(runs).unusedCopy(directoryOf("a5 b7"))).To(Equal(want), runs)
	}
}
