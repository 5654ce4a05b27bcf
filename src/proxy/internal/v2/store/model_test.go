package store_test

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"quoin.dev/proxy/internal/v2/store"
)

// model is the v2 store as one would write it for a single user: a map of paths, changed one request at a time.
type model map[string]store.Node

func (m model) show(key string) *store.Node {
	n := m[key]
	return &n
}

// walk returns the first part of a path that is no directory, "" if all are.
func (m model) walk(key string) (string, *store.Error) {
	for i := 1; i < len(key); i++ {
		if key[i] != '/' {
			continue
		}
		n, ok := m[key[:i]]
		if !ok {
			return key[:i], nil
		}
		if !n.Dir {
			return "", store.NewError(store.NotDirectory, key[:i])
		}
	}
	return "", nil
}

func (m model) find(key string) (store.Node, *store.Error) {
	missing, err := m.walk(key)
	if err != nil {
		return store.Node{}, err
	}
	n, ok := m[key]
	if missing == "" && !ok {
		missing = key
	}
	if missing != "" {
		return store.Node{}, store.NewError(store.KeyNotFound, missing)
	}
	return n, nil
}

func (m model) put(key string, n store.Node) *store.Node {
	for dir := path.Dir(key); dir != "/"; dir = path.Dir(dir) {
		if _, ok := m[dir]; !ok {
			m[dir] = store.Node{Key: dir, Dir: true, Modified: n.Modified, Created: n.Modified}
		}
	}
	m[key] = n
	return &n
}

// change makes a change that gets the index. When it is refused, the index is that of the refusal.
func (m model) change(r store.Request, index int64) (*store.Event, *store.Error) {
	e := &store.Event{Action: r.Action}
	node := store.Node{Key: r.Path, Dir: r.Dir, Modified: index, Created: index}
	if !r.Dir {
		node.Value = &r.Value
	}
	switch old, ok := m[r.Path]; r.Action {
	case store.Set, store.Create:
		if _, err := m.walk(r.Path); err != nil {
			return nil, err
		}
		if ok && r.Action == store.Create {
			return nil, store.NewError(store.KeyExists, r.Path)
		}
		if ok && old.Dir {
			return nil, store.NewError(store.NotFile, r.Path)
		}
		if ok {
			e.Prev = m.show(r.Path)
		}
		e.Node = m.put(r.Path, node)
		return e, nil
	}
	old, err := m.find(r.Path)
	if err != nil {
		return nil, err
	}
	e.Prev = m.show(r.Path)
	compares := r.Action == store.CompareAndSwap || r.Action == store.CompareAndDelete
	if old.Dir && (compares || r.Action == store.Update && r.Value != "" || r.Action == store.Delete && !r.Dir && !r.Recursive) {
		return nil, store.NewError(store.NotFile, r.Path)
	}
	if compares {
		var differ []string
		if r.PrevValue != "" && r.PrevValue != *old.Value {
			differ = append(differ, fmt.Sprintf("[%s != %s]", r.PrevValue, *old.Value))
		}
		if r.PrevIndex != 0 && r.PrevIndex != old.Modified {
			differ = append(differ, fmt.Sprintf("[%d != %d]", r.PrevIndex, old.Modified))
		}
		if differ != nil {
			return nil, store.NewError(store.CompareFailed, strings.Join(differ, " "))
		}
	}
	if r.Action == store.Update || r.Action == store.CompareAndSwap {
		old.Modified = index
		if !old.Dir {
			old.Value = &r.Value
		}
		e.Node = m.put(r.Path, old)
		return e, nil
	}
	for key := range m {
		if strings.HasPrefix(key, r.Path+"/") {
			if !r.Recursive {
				return nil, store.NewError(store.DirectoryNotEmpty, r.Path)
			}
			delete(m, key)
		}
	}
	delete(m, r.Path)
	e.Node = &store.Node{Key: r.Path, Dir: old.Dir, Modified: index, Created: old.Created}
	return e, nil
}

func (m model) get(key string, recursive bool) (*store.Event, *store.Error) {
	root := store.Node{Dir: true}
	if key != "/" {
		var err *store.Error
		if root, err = m.find(key); err != nil {
			return nil, err
		}
	}
	m.list(&root, key, recursive)
	return &store.Event{Action: store.Get, Node: &root}, nil
}

func (m model) list(n *store.Node, key string, recursive bool) {
	for at := range m {
		if path.Dir(at) == key && at != "/" && !strings.HasPrefix(path.Base(at), "_") {
			below := m.show(at)
			if recursive {
				m.list(below, at, true)
			}
			n.Nodes = append(n.Nodes, below)
		}
	}
	slices.SortFunc(n.Nodes, func(a, b *store.Node) int { return strings.Compare(a.Key, b.Key) })
}
