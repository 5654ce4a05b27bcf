//go:build linux

package fault

import (
	"testing"
	"testing/fstest"
)

func TestVanishedNamesTheTopmostPathOfLostData(t *testing.T) {
	dirOf := func(names []string) fstest.MapFS {
		dir := fstest.MapFS{}
		for _, name := range names {
			dir[name] = &fstest.MapFile{}
		}
		return dir
	}
	member := []string{"member/snap/db", "member/wal/0.wal", "member/wal/1.wal"}
	for name, c := range map[string]struct {
		before, after []string
		want          string
	}{
		"everything is lost":      {before: member, want: "member"},
		"the WAL is lost":         {before: member, after: []string{"member/snap/db", "member/wal.tmp/0.wal"}, want: "member/wal"},
		"a new segment is lost":   {before: member, after: member[:2]},
		"there was no data":       {},
		"another layout is lost":  {before: []string{"store/log"}, want: "store"},
		"a rename is rolled back": {before: []string{"store/log"}, after: []string{"store/log.old"}},
	} {
		before, err := dataFiles(dirOf(c.before))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := vanished(dirOf(c.after), before); got != c.want || err != nil {
			t.Errorf("%s: got %q and error %v, want %q", name, got, err, c.want)
		}
	}
}
