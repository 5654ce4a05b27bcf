package aside

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"quoin.dev/pkg/damage"

	"quoin.dev/storage/layout"
)

// No vote can always tell who is right, so the files of an outvoted member may be the only correct copy. Its repair is reported for as
// long as the directory has its layout.Finding. To acknowledge it is to delete that file, which also works on a full disk.

// OutvotedFinding begins the finding of a member that a majority has outvoted. It is stored, so it must not change.
const OutvotedFinding = "this member's data is inconsistent with a majority of its peers"

// maxHeld is how many unacknowledged repairs keep their files whatever their size. These are the oldest, since a later one began with
// the majority's data.
const maxHeld = 3

// KindOf returns damage.Outvoted if a finding says so, and otherwise kind. Release 0.4.0 recorded such a finding as a damaged WAL.
func KindOf(finding string, kind damage.Kind) damage.Kind {
	if strings.Contains(finding, OutvotedFinding) {
		return damage.Outvoted
	}
	return kind
}

// Outvoted is a repair of outvoted data that no operator has acknowledged. quoinctl reads its JSON.
type Outvoted struct {
	Dir  string    `json:"dir"`
	Time time.Time `json:"time"`
	// Bytes is the size of the files. It is 0 if they were deleted.
	Bytes int64 `json:"bytes"`
}

// Unacknowledged lists the repairs of outvoted data that await an operator, oldest first.
func (s *Store) Unacknowledged() (list []Outvoted) {
	for _, set := range s.sets() {
		if set.unacknowledged {
			_, bytes := set.files()
			dir, _ := filepath.Abs(set.Path) // the operator's working directory is another one
			list = append(list, Outvoted{Dir: cmp.Or(dir, set.Path), Time: set.begun, Bytes: bytes})
		}
	}
	return list
}

// Acknowledge ends the report of all repairs of outvoted data, and returns their directories. Their files then fall under the space limit.
func (s *Store) Acknowledge() (dirs []string, err error) {
	s.settling.Lock()
	defer s.settling.Unlock()
	for _, o := range s.Unacknowledged() {
		if err := layout.Finding.Remove(s.fsys, o.Dir); err != nil {
			return dirs, fmt.Errorf("member: acknowledge a repair: %w", err)
		}
		dirs = append(dirs, o.Dir)
	}
	s.prune(s.limit())
	return dirs, nil
}

// describeHeld continues a message about a lack of space with the files that the Store does not delete. It returns "" if there are none.
func (s *Store) describeHeld() (text string) {
	for _, o := range s.Unacknowledged() {
		if o.Bytes > 0 {
			text += fmt.Sprintf("; %s keeps %d bytes of outvoted data until it is acknowledged, and can be moved to another disk", o.Dir, o.Bytes)
		}
	}
	return text
}
