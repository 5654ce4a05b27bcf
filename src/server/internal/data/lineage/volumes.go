package lineage

import (
	"fmt"
	"strings"
)

// Volumes are the mount points of the file systems that hold a member's files. "" means unknown.
//
// A volume that has failed to mount leaves an empty directory, like a replaced one. But a member that rebuilt its data there would lose
// it at the next boot, when the volume covers it. After every member has done so in turn, no copy of those writes is in sight.
type Volumes struct {
	Data string `json:"data,omitempty"`
	WAL  string `json:"wal,omitempty"`
}

// CheckMounted returns an error, with advice, if the files are now on a file system below one of the volumes that held them before.
func (v Volumes) CheckMounted(before Volumes) error {
	for _, m := range []struct{ now, before string }{{v.Data, before.Data}, {v.WAL, before.WAL}} {
		if covers(m.before, m.now) {
			return fmt.Errorf("member: this member had its data on a volume at %q, but would now rebuild it on the file system at %q. "+
				"Mount the volume, or an empty replacement, and start the member again. To run it without a volume, remove it from the "+
				"cluster, add it again, move its data directory aside and start it with --initial-cluster-state=existing", m.before, m.now)
		}
	}
	return nil
}

// covers reports whether a volume is mounted on a directory below another mount point.
func covers(volume, other string) bool {
	return other != "" && other != volume && strings.HasPrefix(volume, strings.TrimSuffix(other, "/")+"/")
}
