package store

import (
	"strings"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
)

// MaxDepth bounds the ancestors of a node. Each ancestor adds conditions and operations to a transaction, and members accept 128
// of either by default.
const MaxDepth = 40

// pathEntry holds the file key and the directory key of a path. At most one exists, unless a directory has expired.
type pathEntry struct {
	path      string
	file, dir *mvccpb.KeyValue
}

// state is a snapshot, at one revision, of the keys that a write depends on.
type state struct {
	meta      Meta
	ancestors []pathEntry // top down, without the root
	at        pathEntry
	// inside is the path of the first key below the path, if it was asked for; empty if there is none.
	inside string
	// contents is what a recursive delete would remove. It is read separately, at a later revision.
	contents contents
	// order is the Order key of the parent directory.
	order *mvccpb.KeyValue
}

// ancestors returns the paths of the directories above a path, from the top, without the root.
func ancestors(path string) (all []string) {
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			all = append(all, path[:i])
		}
	}
	return all
}

// assumedState returns the state that most writes find: all ancestors exist, and nothing is at the path.
func assumedState(path string) *state {
	s := &state{at: pathEntry{path: path}}
	for _, dir := range ancestors(path) {
		s.ancestors = append(s.ancestors, pathEntry{path: dir, dir: &mvccpb.KeyValue{}})
	}
	return s
}

// ancestorReads returns the reads of the directories above a path.
func (s *Store) ancestorReads(path string) (ops []client.Op) {
	for _, dir := range ancestors(path) {
		ops = append(ops, client.OpGet(s.layout.File(dir), client.WithKeysOnly()), client.OpGet(s.layout.Dir(dir)))
	}
	return ops
}

// stateReads returns the reads that load the state for a request. It reads only what is needed, since the user's permissions may
// be limited.
func (s *Store) stateReads(r *Request) []client.Op {
	ops := append(s.ancestorReads(r.Path), client.OpGet(s.layout.File(r.Path)), client.OpGet(s.layout.Dir(r.Path)))
	switch {
	case r.Action == Delete && r.Dir && !r.Recursive:
		ops = append(ops, client.OpGet(s.layout.Dir(r.Path)+"\x00", client.WithRange(s.layout.End(r.Path)), client.WithKeysOnly(), client.WithLimit(1)))
	case r.InOrder:
		ops = append(ops, client.OpGet(s.layout.Order(parent(r.Path))))
	}
	return ops
}

// parent returns the path of the directory that a path is in.
func parent(path string) string { return path[:max(1, strings.LastIndexByte(path, '/'))] }

// parseState builds a state from the responses to stateReads.
func (s *Store) parseState(r *Request, header *pb.ResponseHeader, answers []*pb.ResponseOp) *state {
	st := &state{meta: meta(header)}
	st.ancestors, answers = parseAncestors(r.Path, answers)
	st.at = pathEntry{path: r.Path, file: first(answers[0]), dir: first(answers[1])}
	if rest := answers[2:]; len(rest) > 0 && r.InOrder {
		st.order = first(rest[0])
	} else if len(rest) > 0 && first(rest[0]) != nil {
		st.inside, _ = s.layout.Path(first(rest[0]).Key)
	}
	return st
}

// leftover returns the path of a subdirectory that has expired but was not yet swept, or "" if none precedes the first live
// child. It relies on a live directory's own key sorting before its contents.
func (s *state) leftover() string {
	if s.inside == "" || parent(s.inside) == s.at.path {
		return ""
	}
	name, _, _ := strings.Cut(s.inside[len(s.at.path)+1:], "/")
	return s.at.path + "/" + name
}

// parseAncestors consumes the responses to ancestorReads and also returns the remaining ones.
func parseAncestors(path string, answers []*pb.ResponseOp) (all []pathEntry, rest []*pb.ResponseOp) {
	for _, dir := range ancestors(path) {
		all = append(all, pathEntry{path: dir, file: first(answers[0]), dir: first(answers[1])})
		answers = answers[2:]
	}
	return all, answers
}

// first returns the first key of a range response, or nil.
func first(answer *pb.ResponseOp) *mvccpb.KeyValue {
	if kvs := answer.GetResponseRange().GetKvs(); len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

func meta(h *pb.ResponseHeader) Meta {
	return Meta{Index: h.GetRevision(), Term: h.GetRaftTerm(), Cluster: h.GetClusterId()}
}

// depth returns how many of the ancestors exist. It fails if one of them is a file.
func (s *state) depth() (int, *Error) {
	for i, p := range s.ancestors {
		if p.dir == nil && p.file != nil {
			return i, NewError(NotDirectory, p.path)
		}
		if p.dir == nil {
			return i, nil
		}
	}
	return len(s.ancestors), nil
}

// foreign returns the key at the path if it belongs to another application, or "".
func (s *state) foreign() string {
	if kv, err := s.present(); err == nil && !isRecord(kv.Value) {
		return string(kv.Key)
	}
	return ""
}

// present returns the node at the path. It fails if the node or an ancestor is missing, or if an ancestor is a file.
func (s *state) present() (*mvccpb.KeyValue, *Error) {
	depth, err := s.depth()
	switch {
	case err != nil:
		return nil, err
	case depth < len(s.ancestors):
		return nil, NewError(KeyNotFound, s.ancestors[depth].path)
	case s.at.dir != nil:
		return s.at.dir, nil
	case s.at.file != nil:
		return s.at.file, nil
	}
	return nil, NewError(KeyNotFound, s.at.path)
}
