package layout

import (
	"io/fs"
	"slices"
	"strings"
)

// This file distinguishes a volume's system entries from user files. The root of a fresh volume is seldom empty, but
// should count as an empty directory.

// systemEntries are the names, other than dot files, that file systems, storage appliances and desktops create in a volume's root.
var systemEntries = []string{
	"lost+found", "aquota.user", "aquota.group", "quota.user", "quota.group",
	"~snapshot", "#snapshot", "#recycle", "@eaDir", "@Recycle", "@Recently-Snapshot",
	"System Volume Information", "$RECYCLE.BIN", "RECYCLER", "Thumbs.db", "desktop.ini",
}

// ForeignEntries returns the names of entries that do not belong to the volume itself.
func ForeignEntries(entries []fs.DirEntry) (names []string) {
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !slices.Contains(systemEntries, e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}
