package legacy

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/v2layout"
)

// userKeysPath is the subtree that holds user keys. The cluster membership is in a sibling subtree.
const userKeysPath = "/1"

// authEnabledPath holds "true" while the v2 API checks users.
const authEnabledPath = "/2/enabled"

// V2Keys returns the files and directories of a v2 store: the image of a snapshot, or nil, after the entries that follow it. A directory
// comes before its contents. Pass all entries: a killed member has not saved the commit index of its last acknowledged writes.
func V2Keys(image []byte, entries []*raftpb.Entry) ([]v2layout.Exported, error) {
	s, err := ReplayV2(image, entries)
	return s.Keys, err
}

// V2Store is what a v2 store holds besides the cluster's metadata.
type V2Store struct {
	Keys []v2layout.Exported
	// AuthEnabled means that the v2 API checks its own users and roles, which are separate from those of the v3 API.
	AuthEnabled bool
}

// ReplayV2 is like Keys, but also reports whether authentication is enabled.
func ReplayV2(image []byte, entries []*raftpb.Entry) (s V2Store, err error) {
	t, err := newTree(image)
	if err != nil {
		return s, err
	}
	for _, e := range entries {
		if e.GetType() != raftpb.EntryNormal {
			t.CurrentIndex++ // a membership change also wrote to the v2 store; only the index matters here
		} else if r, err := ParseV2(e.GetData()); err == nil { // the other entries are v3 requests
			t.apply(r)
		}
	}
	if _, top, _ := t.find(userKeysPath); top != nil {
		s.Keys = export(nil, "", top)
	}
	_, enabled, _ := t.find(authEnabledPath)
	s.AuthEnabled = enabled != nil && enabled.Value == "true"
	return s, nil
}

// enablesAuth reports whether the request turns on the authentication of the v2 API.
func (r V2Request) enablesAuth() bool {
	return r.Method == "PUT" && r.Path == authEnabledPath && r.Value == "true"
}

// tree is the v2 store. CurrentIndex counts changes. Conditional requests and the names of in-order keys depend on it.
type tree struct {
	Root         *node
	CurrentIndex uint64
}

// node is a file, or a directory if it has a map of children.
type node struct {
	ModifiedIndex uint64
	ExpireTime    time.Time // zero: never
	Value         string
	Children      map[string]*node
}

func newDir() *node { return &node{Children: map[string]*node{}} }

// newTree decodes the store image of a snapshot. image is nil if the member has no snapshot.
func newTree(image []byte) (*tree, error) {
	t := &tree{Root: newDir()}
	if image == nil {
		return t, nil
	}
	if err := json.Unmarshal(image, t); err != nil {
		return nil, fmt.Errorf("v2store: the raft snapshot has no valid v2 store: %w", err)
	}
	return t, nil
}

// find returns the parent directory, the node at path, and its name. A node that does not exist is nil.
func (t *tree) find(path string) (in, at *node, name string) {
	at = t.Root
	for _, name = range strings.Split(strings.Trim(path, "/"), "/") {
		if at == nil || at.Children == nil {
			return nil, nil, name
		}
		in, at = at, at.Children[name]
	}
	return in, at, name
}

// apply replays a request. A request that the member originally rejected has no effect here either.
func (t *tree) apply(r V2Request) {
	in, at, name := t.find(r.Path)
	compares := r.PrevValue != "" || r.PrevIndex != 0
	if compares && r.PrevExist >= 0 && r.Method != "POST" {
		if at == nil || at.Children != nil || r.PrevValue != "" && r.PrevValue != at.Value || r.PrevIndex != 0 && r.PrevIndex != at.ModifiedIndex {
			return
		}
	}
	switch r.Method {
	case "SYNC":
		t.expire(t.Root, time.Unix(0, r.Time))
	case "DELETE":
		if at != nil && in != nil && (at.Children == nil || r.Recursive || r.Dir && len(at.Children) == 0) {
			delete(in.Children, name)
			t.CurrentIndex++
		}
	case "POST":
		r.Path += fmt.Sprintf("/%020d", t.CurrentIndex+1)
		t.put(r)
	case "PUT":
		switch {
		case r.PrevExist < 0 && at != nil, r.Refresh && r.PrevExist >= 0 && at == nil:
		case r.PrevExist > 0 || compares && r.PrevExist == 0:
			t.update(r, at)
		case at == nil || at.Children == nil:
			if r.Refresh && at != nil {
				r.Value = at.Value
			}
			t.put(r)
		}
	}
}

// update changes an existing node.
func (t *tree) update(r V2Request, at *node) {
	if at == nil || at.Children != nil && r.Value != "" {
		return
	}
	t.CurrentIndex++
	if at.Children == nil {
		at.ModifiedIndex = t.CurrentIndex
		if !r.Refresh {
			at.Value = r.Value
		}
	}
	at.ExpireTime = expiration(r)
}

// put writes a new node and creates any missing parent directories.
func (t *tree) put(r V2Request) {
	parts := strings.Split(strings.Trim(r.Path, "/"), "/")
	for at, i := t.Root, 0; i < len(parts)-1; i++ { // create nothing if an ancestor is a file
		if at = at.Children[parts[i]]; at == nil {
			break
		}
		if at.Children == nil {
			return
		}
	}
	t.CurrentIndex++
	in := t.Root
	for _, name := range parts[:len(parts)-1] {
		if in.Children[name] == nil {
			in.Children[name] = newDir()
			in.Children[name].ModifiedIndex = t.CurrentIndex
		}
		in = in.Children[name]
	}
	n := &node{ModifiedIndex: t.CurrentIndex, Value: r.Value, ExpireTime: expiration(r)}
	if r.Dir {
		n.Value, n.Children = "", map[string]*node{}
	}
	in.Children[parts[len(parts)-1]] = n
}

func expiration(r V2Request) time.Time {
	if r.Expiration == 0 {
		return time.Time{}
	}
	return time.Unix(0, r.Expiration).UTC()
}

// expire deletes the nodes that have expired at time now.
func (t *tree) expire(in *node, now time.Time) {
	for name, n := range in.Children {
		if !n.ExpireTime.IsZero() && !n.ExpireTime.After(now) {
			delete(in.Children, name)
			t.CurrentIndex++
			continue
		}
		t.expire(n, now)
	}
}

// export appends the contents of the directory at path to keys.
func export(keys []v2layout.Exported, path string, in *node) []v2layout.Exported {
	for _, name := range slices.Sorted(maps.Keys(in.Children)) {
		n := in.Children[name]
		e := v2layout.Exported{Path: path + "/" + name, Dir: n.Children != nil, Value: n.Value}
		if !n.ExpireTime.IsZero() {
			e.Expiration = &n.ExpireTime
		}
		for child := range n.Children {
			e.InOrder = max(e.InOrder, v2layout.Number(child))
		}
		keys = export(append(keys, e), e.Path, n)
	}
	return keys
}
