package authorship

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/wal"
)

// checker has a WAL with one word for each term, and one letter for each entry. "." is an entry that the WAL lacks, "*" a vote for itself,
// and "^" one for member 2.
func checker(id uint64, log string) *Checker {
	return &Checker{Self: id, Timeout: time.Minute, Records: func(each func(wal.Record) error) (err error) {
		term, index := uint64(1), uint64(0)
		for _, letter := range []byte(log) {
			switch letter {
			case ' ':
				term++
			case '*':
				err = each(wal.Record{HardState: &raftpb.HardState{Term: new(term), Vote: &id}})
			case '^':
				err = each(wal.Record{HardState: &raftpb.HardState{Term: new(term), Vote: new(uint64(2))}})
			case '.':
				index++
			default:
				index++
				err = each(wal.Record{Entry: &raftpb.Entry{Term: new(term), Index: new(index), Data: []byte{letter}}})
			}
		}
		return err
	}}
}

func TestAltered(t *testing.T) {
	for logs, want := range map[string]string{
		"*ab cd,ab cd,ab cd":  "same",
		"*ab cd,ax cd,ax cd":  "altered",
		"*ab cd,ab cx,ab cx":  "same", // another leader wrote it
		"ab *cd,.. .x,.. ..":  "altered",
		"ab *cd,.. .d,.. ..":  "same",
		"*ab,*ax,^ax":         "same", // it lost the election
		"*ab,*ax,ax":          "altered",
		"*ab,ax,-":            "altered",
		"*ab,ab,-":            "error",
		"*abc,ab de,ab de":    "same", // its last entry was never committed
		"*.b cd,xb cd,xb cd":  "same", // purged
		"ab cd,-,-":           "same",
		"*ab,ab,ab,ab,-":      "same",
		"*ab *cd,ab cd,ab xd": "altered",
	} {
		members := strings.Split(logs, ",")
		c := checker(1, members[0])
		c.Peers = func() []uint64 { return []uint64{2, 3, 4, 5}[:len(members)-1] }
		c.Ask = func(_ context.Context, id uint64, within Runs) (Runs, error) {
			if members[id-1] == "-" {
				return nil, errors.New("down")
			}
			return checker(id, members[id-1]).Sum(within)
		}
		altered, err := c.Altered(t.Context())
		got := map[bool]string{false: "same", true: "altered"}[altered]
		if err != nil {
			got = "error"
		}
		if got != want {
			t.Errorf("%s: %s, want %s", logs, got, want)
		}
	}
}
