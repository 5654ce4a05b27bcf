package compare

import (
	"strings"
	"testing"

	"quoin.dev/server/internal/base/transcript"
)

// TestVerdicts reads lines like "a,b,-". The list has each voter's data, this member's first: a letter, "-" for no response, or "etcd"
// for a member that compares only keys.
func TestVerdicts(t *testing.T) {
	names := map[verdict]string{undecided: "undecided", confirmed: "confirmed", disputed: "disputed", outnumbered: "outnumbered", outvoted: "outvoted"}
	transcript.Run(t, "testdata", func(_ *testing.T, input string) string {
		values, excused := map[uint64]string{}, map[uint64]bool{}
		var voters []uint64
		for i, data := range strings.Split(strings.TrimSpace(input), ",") {
			id := uint64(i + 1)
			voters, excused[id] = append(voters, id), data == "etcd"
			if data != "-" && data != "etcd" {
				values[id] = data
			}
		}
		return names[count(1, voters, values, excused).verdict]
	})
}
