package corrupt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"quoin.dev/server/internal/base/transcript"
	"quoin.dev/server/internal/safety/ballot"
)

// TestVerdicts reads lines like "compaction a,b,- last leads". The list has each voter's data, this member's first: a letter, "-" for
// no response, or "etcd" for a member that compares only keys.
func TestVerdicts(t *testing.T) {
	transcript.Run(t, "testdata", func(t *testing.T, input string) string {
		words := strings.Fields(input)
		values, excused := map[uint64]string{}, map[uint64]bool{}
		var voters []uint64
		for i, data := range strings.Split(words[1], ",") {
			id := uint64(i + 1)
			voters, excused[id] = append(voters, id), data == "etcd"
			if data != "-" && data != "etcd" {
				values[id] = data
			}
		}
		b := ballot.Count(1, voters, values, excused)
		if words[0] == "member" {
			return string(b.Verdict())
		}
		a := attempt{Ballot: b, last: slices.Contains(words, "last"), leads: slices.Contains(words, "leads")}
		if a.finding() == minority {
			return fmt.Sprint(minority, " ", a.Dissenters)
		}
		return string(a.finding())
	})
}
