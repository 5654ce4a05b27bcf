package console

import (
	"errors"
	"io"
	"slices"
	"strings"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/pages"
)

const (
	// folderEntries is how many entries of a folder are shown at a time.
	folderEntries = 100
	maxCrumbs     = 16
	// largeFolderKeys is the size from which reading through a folder costs more than a request that skips it.
	largeFolderKeys = 2000
)

// An entry is a key or a folder below a prefix.
type entry struct {
	Path, Name  string
	Folder      bool
	Keys, Bytes int64
	Only        bool // it has no siblings
}

// entryOf returns the entry below prefix that is or holds key.
func (c *Console) entryOf(prefix, key string) entry {
	name, _, folder := strings.Cut(key[len(prefix):], c.Separator)
	if folder {
		name += c.Separator
	}
	return entry{Path: prefix + name, Name: name, Folder: folder}
}

// crumbs returns the folders above a key or prefix.
func (c *Console) crumbs(path string) (folders []entry) {
	for e := c.entryOf("", path); e.Folder && len(folders) < maxCrumbs; e = c.entryOf(e.Path, path) {
		folders = append(folders, e)
	}
	return folders
}

func (r *request) keys() error {
	r.show("keys", data{"Prefix": r.keyParam("prefix")})
	return nil
}

// folder lists one page of a folder. It skips over subfolders instead of reading them. Each response counts the keys from its start to
// the end of the prefix, so a subfolder's size is the difference between two counts.
func (r *request) folder() error {
	prefix, from := r.keyParam("prefix"), r.keyParam("from")
	reader := r.reader(prefix, from, client.WithKeysOnly())
	l := listing{prefix: prefix}
	for first := true; ; first = false {
		page, err := reader.Next(r.ctx)
		if errors.Is(err, rpctypes.ErrPermissionDenied) && r.Cluster.Username != "" {
			return r.readableFolders()
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		l.add(r.Console, page)
		ended := err != nil || l.next != ""
		if len(l.done) == 1 && l.shown == 1 && ended && from == "" {
			l.done[0].Only = true
		}
		r.render(update{Add: !first}, "entries", l.done)
		if ended {
			r.render(update{Add: true}, "pager", data{"Prefix": prefix, "From": from, "Next": l.next, "Empty": l.shown == 0})
			return nil
		}
		if l.open.Folder {
			if page.More && len(l.done) == 1 && l.done[0].Keys >= largeFolderKeys {
				reader = pages.New(r.get, prefix, reader.Revision(), client.WithKeysOnly()) // back to short pages
			}
			reader.Skip(client.GetPrefixRangeEnd(l.open.Path))
		}
		l.done = nil
	}
}

// A listing groups pages of keys into entries.
type listing struct {
	prefix string
	done   []entry
	open   entry  // the last one; its Keys still includes all later keys
	shown  int    // entries so far
	next   string // the first entry that did not fit
}

// add takes the next page, or nil at the end.
func (l *listing) add(c *Console, page *client.GetResponse) {
	for i, kv := range page.GetKvs() {
		e := c.entryOf(l.prefix, string(kv.Key))
		if e.Path == l.open.Path {
			continue
		}
		e.Keys = page.Count - int64(i)
		if l.close(e.Keys); l.shown == folderEntries {
			l.next = e.Path
			return
		}
		l.open = e
	}
	if page == nil {
		l.close(0)
	}
}

func (l *listing) close(laterKeys int64) {
	if l.open.Path != "" {
		l.open.Keys -= laterKeys
		l.done, l.open = append(l.done, l.open), entry{}
		l.shown++
	}
}

// readableFolders lists the prefixes and keys that the user's roles may read, for a user who may not read all.
func (r *request) readableFolders() error {
	roles, err := r.rolesOf(r.Cluster.Username)
	if err != nil {
		return err
	}
	var entries []entry
	for _, role := range roles {
		for _, p := range role.Permissions {
			key := string(p.Key)
			e := entry{Path: key, Name: key, Folder: string(p.RangeEnd) == client.GetPrefixRangeEnd(key)}
			if p.PermType != client.PermWrite && (e.Folder || len(p.RangeEnd) == 0) && !slices.Contains(entries, e) {
				entries = append(entries, e)
			}
		}
	}
	r.show("readable", entries)
	return nil
}
