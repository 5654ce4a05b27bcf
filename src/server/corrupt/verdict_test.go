package corrupt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"quoin.dev/server/internal/base/transcript"
)

// TestVerdicts reads lines like "compaction a,b,- last leads". The list has each voter's data, this member's first: a letter, "-" for
// no response, or "etcd" for a member that compares only keys.
func TestVerdicts(t *testing.T) {
	transcript.Run(t, "testdata", func(t *testing.T, input string) string {
		words := strings.Fields(input)
		r := stateRound{states: map[uint64]State{}, abstained: map[uint64]bool{}}
		var voters []uint64
		for i, data := range strings.Split(words[1], ",") {
			id := uint64(i + 1)
			voters, r.abstained[id] = append(voters, id), data == "etcd"
			if data != "-" && data != "etcd" {
				r.states[id] = State{Auth: uint64(data[0])}
			}
		}
		if words[0] == "member" {
			return string(r.count(1, voters).verdict())
		}
		a := attempt{
			diverged: dissenters(voters, r.states), voterMissing: len(r.states) < len(voters),
			last: slices.Contains(words, "last"), leads: slices.Contains(words, "leads"),
		}
		if a.finding() == minority {
			return fmt.Sprint(minority, " ", a.diverged)
		}
		return string(a.finding())
	})
}
