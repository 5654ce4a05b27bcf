package replace

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/vfs"
)

// record is what a run needs to continue once the old member is no longer listed.
type record struct {
	OldID         uint64   `json:"old_id"`
	OldName       string   `json:"old_name"`
	OldPeerURLs   []string `json:"old_peer_urls"`
	OldClientURLs []string `json:"old_client_urls"`

	Name       string   `json:"name"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls"`
}

// journal keeps one file for each unfinished replacement in a cluster.
type journal struct {
	dir       string
	clusterID uint64
}

func (j journal) path(name string) string {
	return filepath.Join(j.dir, fmt.Sprintf("replace-%x-%s.json", j.clusterID, url.QueryEscape(name)))
}

// find returns the record about the member with a name or an ID, or a zero record. It skips unreadable files, since flags can
// replace them.
func (j journal) find(ref string) record {
	id, idErr := admin.ParseID(ref)
	files, _ := os.ReadDir(j.dir)
	for _, f := range files {
		var r record
		path := filepath.Join(j.dir, f.Name())
		content, err := input.Settings.ReadFile(path)
		if err != nil || json.Unmarshal(content, &r) != nil || path != j.path(r.Name) {
			continue
		}
		if r.Name == ref || r.OldName == ref || idErr == nil && id != 0 && r.OldID == id {
			return r
		}
	}
	return record{}
}

func (j journal) save(r record) error {
	if j.dir == "" {
		return errors.New("there is no home directory")
	}
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
		return err
	}
	path := j.path(r.Name)
	encode := func(w io.Writer) error { return json.NewEncoder(w).Encode(r) }
	return vfs.WriteFile(vfs.LenientDirs(vfs.OS()), path, path+".part", 0o600, encode)
}

func (j journal) forget(r record) {
	if j.dir != "" {
		_ = os.Remove(j.path(r.Name)) // assess recognizes a record that is out of date
	}
}
