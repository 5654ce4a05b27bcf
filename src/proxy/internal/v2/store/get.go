package store

import (
	"context"
	"fmt"
	"sort"
	"strings"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

const (
	// pageKeys is how many keys are read at a time.
	pageKeys = 1000
	// maxAnswerBytes bounds the keys and values in one response.
	maxAnswerBytes = 256 << 20
)

// Get returns a file, or a directory with its children. With recursive, it includes all descendants. The read is linearizable and
// reflects a single index. Nodes are sorted by key. Any error is an *Error.
func (s *Store) Get(ctx context.Context, path string, recursive bool) (*Event, error) {
	for {
		e, err := s.get(ctx, path, recursive)
		if rpctypes.Error(err) != rpctypes.ErrCompacted { // retry if the revision was compacted during the read
			return e, Refusal(err)
		}
	}
}

func (s *Store) get(ctx context.Context, path string, recursive bool) (*Event, error) {
	if path != "/" && len(ancestors(path)) > MaxDepth {
		return nil, NewError(KeyNotFound, path) // no key this deep can exist
	}
	from, end := s.layout.Dir(path), s.layout.End(path)
	ops := append(s.ancestorReads(path), client.OpGet(s.layout.File(path)))
	resp, err := s.client.Txn(ctx).Then(append(ops, client.OpGet(from, client.WithRange(end), client.WithLimit(pageKeys)))...).Commit()
	if rpctypes.Error(err) == rpctypes.ErrPermissionDenied { // the user may have access to the file but not to the directory range
		resp, err = s.client.Txn(ctx).Then(append(ops, client.OpGet(from, client.WithLimit(1)))...).Commit()
		if err == nil && first(resp.Responses[len(resp.Responses)-1]) != nil {
			return nil, rpctypes.ErrPermissionDenied
		}
	}
	if err != nil {
		return nil, err
	}
	st := &state{meta: meta(resp.Header), at: pathEntry{path: path}}
	answers := resp.Responses
	st.ancestors, answers = parseAncestors(path, answers)
	page := answers[1].GetResponseRange()
	st.at.file = first(answers[0])
	if len(page.Kvs) > 0 && string(page.Kvs[0].Key) == from {
		st.at.dir = page.Kvs[0]
	}
	l := &listing{store: s, recursive: recursive, nodes: map[string]*Node{}}
	if path == "/" {
		l.root = &Node{Dir: true}
	} else {
		kv, no := st.present()
		if no != nil {
			return nil, st.meta.annotate(no)
		}
		l.root = s.node(kv)
	}
	e := &Event{Action: Get, Node: l.root, Meta: st.meta}
	if !l.root.Dir {
		return e, nil
	}
	l.nodes[path] = l.root
	more := page.More
	for kvs := page.Kvs; ; {
		if err := l.add(kvs); err != nil {
			return nil, st.meta.annotate(err)
		}
		if !more {
			break
		}
		next, err := s.client.Get(ctx, l.after(path, kvs[len(kvs)-1]), client.WithRange(end), client.WithLimit(pageKeys), client.WithRev(st.meta.Index))
		if err != nil {
			return nil, err
		}
		kvs, more = next.Kvs, next.More
	}
	l.root.sort()
	return e, nil
}

// listing assembles keys into a tree.
type listing struct {
	store     *Store
	recursive bool
	root      *Node
	nodes     map[string]*Node // directories whose children are listed, by path
	bytes     int
}

// add adds the keys of a page. It skips a key whose parent is not in l.nodes: that directory is expired, hidden or too deep.
func (l *listing) add(kvs []*mvccpb.KeyValue) *Error {
	for _, kv := range kvs {
		path, dir := l.store.layout.Path(kv.Key)
		in := l.nodes[parent(path)]
		if in == nil || path == l.root.Key || path == "/" || hidden(path) {
			continue
		}
		if l.bytes += len(kv.Key) + len(kv.Value); l.bytes > maxAnswerBytes {
			return NewError(InvalidField, fmt.Sprintf("response would exceed %d MiB; request a subdirectory instead", maxAnswerBytes>>20))
		}
		n := l.store.node(kv)
		in.Nodes = append(in.Nodes, n)
		if dir && l.recursive {
			l.nodes[path] = n
		}
	}
	return nil
}

// after returns the start key of the next page. It skips the rest of a directory whose children are not listed.
func (l *listing) after(path string, last *mvccpb.KeyValue) string {
	key, _ := l.store.layout.Path(last.Key)
	below := strings.TrimPrefix(key, strings.TrimSuffix(path, "/")+"/")
	if name, _, deeper := strings.Cut(below, "/"); deeper && !l.recursive {
		return l.store.layout.End(v2layout.Join(path, name))
	}
	return string(last.Key) + "\x00"
}

// hidden reports whether listings and watches of a node's directory omit the node.
func hidden(path string) bool {
	return strings.HasPrefix(path[strings.LastIndexByte(path, '/')+1:], "_")
}

func (n *Node) sort() {
	sort.Slice(n.Nodes, func(i, j int) bool { return n.Nodes[i].Key < n.Nodes[j].Key })
	for _, below := range n.Nodes {
		below.sort()
	}
}
