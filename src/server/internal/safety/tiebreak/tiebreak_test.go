package tiebreak

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"quoin.dev/storage/mvcc"
)

// Each word is a voter, starting with this member, and each letter a revision. "-" is down, "*" has compacted, and "?" is the witness.
func TestDecide(t *testing.T) {
	for voters, want := range map[string]Verdict{
		"abc abc a":         Uncontested,
		"abc - -":           Uncontested,
		"abc - ?x":          Uncontested,
		"abc abc xbc":       Upheld,
		"abc xbc ?a":        Upheld,
		"abc xbcd a":        Upheld,
		"xbc ab ?a":         Outvoted,
		"abc abx ab":        Tied,
		"abc xbc y":         Tied,
		"abc xbc -":         Tied,
		"*abc *xbc a":       Tied,
		"abc xbc a - -":     Tied,
		"abc xbc abx ab ab": Tied,
		"abc xbc xbc ab a":  Upheld,
		"xbc xbc abc ab a":  Outvoted,
	} {
		words := strings.Fields(voters)
		v := Vote{Self: 1, Timeout: time.Minute}
		for i, word := range words {
			if v.Voters = append(v.Voters, uint64(i+1)); word[0] == '?' {
				v.Witness = uint64(i + 1)
			}
		}
		v.Ask = func(_ context.Context, id uint64, revision int64) (mvcc.HashKV, error) {
			rows := strings.TrimLeft(words[id-1], "*?")
			if rows == "-" {
				return mvcc.HashKV{}, errors.New("down")
			}
			revision = cmp.Or(revision, int64(len(rows)))
			return mvcc.HashKV{
				Hash: crc32.ChecksumIEEE([]byte(rows[:revision])), HashRevision: revision, CompactRevision: int64(strings.Count(words[id-1], "*")),
			}, nil
		}
		v.Own = func(revision int64) (mvcc.HashKV, error) { return v.Ask(t.Context(), 1, revision) }
		if got := v.Decide(t.Context()); got != want {
			t.Errorf("%s: verdict %d, want %d", voters, got, want)
		}
	}
}
