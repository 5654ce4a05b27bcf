package store

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

// Request describes a write.
type Request struct {
	// Path has a leading slash and no trailing slash.
	Path string
	// Action is one of the write actions.
	Action string
	// InOrder creates a node in the directory Path, with a name greater than all names generated there before.
	InOrder bool

	Value string
	// Dir creates a directory, or allows deleting an empty one. Recursive allows deleting one with its contents.
	Dir, Recursive bool
	// TTL is in seconds. If it is nil, the node never expires.
	TTL *int64
	// Refresh keeps the value and does not notify waiters.
	Refresh bool

	// PrevValue and PrevIndex are the conditions of CompareAndSwap and CompareAndDelete. "" and 0 match anything.
	PrevValue string
	PrevIndex int64
}

// lease is the v3 lease of a node with a TTL.
type lease struct {
	id  client.LeaseID
	end *time.Time
}

// plan is a transaction that carries out a decision if its preconditions still hold.
type plan struct {
	ifs  []client.Cmp
	then []client.Op
	// key and record are the key and value to put. key is empty for a delete.
	key, record string
	// prev is the index in then of the operation whose PrevKV is the previous node, or -1.
	prev int
	// creates is the topmost directory that the plan creates, or "". Its range must be empty.
	creates string
}

func (p *plan) when(c ...client.Cmp) { p.ifs = append(p.ifs, c...) }
func (p *plan) do(ops ...client.Op)  { p.then = append(p.then, ops...) }

// replaces marks the operation that is added next as the one that replaces the node.
func (p *plan) replaces() { p.prev = len(p.then) }

func keyExists(key string) client.Cmp { return client.Compare(client.CreateRevision(key), ">", 0) }
func absent(key string) client.Cmp    { return client.Compare(client.CreateRevision(key), "=", 0) }

func unchanged(kv *mvccpb.KeyValue) client.Cmp {
	return client.Compare(client.ModRevision(string(kv.Key)), "=", kv.ModRevision)
}

// needsState reports whether a request needs a read first, instead of starting from assumedState.
func (r *Request) needsState() bool {
	switch r.Action {
	case Set:
		return r.Refresh
	case Create: // with a TTL, finding that the node exists would waste a lease
		return r.InOrder || r.TTL != nil
	}
	return true
}

// decide returns the transaction for a request in the given state, or the error that rejects it. It is a pure function.
func (s *Store) decide(r *Request, st *state, l lease) (*plan, *Error) {
	if key := st.foreign(); key != "" {
		return nil, notOurs(key)
	}
	switch r.Action {
	case Set:
		return s.set(r, st, l)
	case Create:
		return s.create(r, st, l)
	case Delete:
		return s.remove(r, st)
	}
	kv, err := st.present()
	if err != nil {
		return nil, err
	}
	_, dir := s.layout.Path(kv.Key)
	if dir && (r.Action != Update || r.Value != "") {
		return nil, NewError(NotFile, r.Path)
	}
	old := v2layout.Decode(kv.Value)
	if differ := differences(r, old.Value, kv.ModRevision); differ != "" {
		return nil, NewError(CompareFailed, differ)
	}
	if r.Action == CompareAndDelete {
		p := s.newPlan(st, len(st.ancestors))
		p.when(unchanged(kv))
		p.replaces()
		p.do(client.OpDelete(string(kv.Key), client.WithPrevKV()), s.recordDeletion(r.Action, r.Path))
		return p, nil
	}
	record := v2layout.Record{Value: r.Value, Action: r.Action, Created: created(kv, old)}
	return s.rewrite(r, st, kv, record, l), nil
}

// differences describes failed comparisons in the format of the v2 API.
func differences(r *Request, value string, index int64) string {
	var all []string
	if r.PrevValue != "" && r.PrevValue != value {
		all = append(all, fmt.Sprintf("[%v != %v]", r.PrevValue, value))
	}
	if r.PrevIndex != 0 && r.PrevIndex != index {
		all = append(all, fmt.Sprintf("[%v != %v]", r.PrevIndex, index))
	}
	return strings.Join(all, " ")
}

// rewrite replaces a record that was read.
func (s *Store) rewrite(r *Request, st *state, kv *mvccpb.KeyValue, record v2layout.Record, l lease) *plan {
	if r.Refresh {
		record.Value, record.Silent = v2layout.Decode(kv.Value).Value, true
	}
	p := s.newPlan(st, len(st.ancestors))
	p.when(unchanged(kv))
	_, dir := s.layout.Path(kv.Key)
	s.put(p, r.Path, dir, record, l)
	return p
}

func (s *Store) set(r *Request, st *state, l lease) (*plan, *Error) {
	if r.Refresh {
		kv, err := st.present()
		if err != nil {
			return nil, err
		}
		if st.at.dir != nil {
			return nil, NewError(NotFile, r.Path)
		}
		return s.rewrite(r, st, kv, v2layout.Record{}, l), nil
	}
	depth, err := st.depth()
	if err != nil {
		return nil, err
	}
	p := s.newPlan(st, depth)
	if depth == len(st.ancestors) {
		if st.at.dir != nil {
			return nil, NewError(NotFile, r.Path)
		}
		p.when(absent(s.layout.Dir(r.Path)))
		if st.at.file == nil {
			p.when(absent(s.layout.File(r.Path)))
		} else {
			p.when(spanOf(st.at.file, st.meta.Index).stillOurs()...)
		}
		if r.Dir {
			p.replaces()
			p.do(client.OpDelete(s.layout.File(r.Path), client.WithPrevKV()))
		}
	}
	s.add(p, r, st, depth, v2layout.Record{Value: r.Value}, l)
	return p, nil
}

func (s *Store) create(r *Request, st *state, l lease) (*plan, *Error) {
	depth, err := st.depth()
	if err != nil {
		return nil, err
	}
	if depth == len(st.ancestors) && (st.at.dir != nil || st.at.file != nil) {
		return nil, NewError(KeyExists, r.Path)
	}
	p := s.newPlan(st, depth)
	if depth == len(st.ancestors) {
		p.when(absent(s.layout.File(r.Path)), absent(s.layout.Dir(r.Path)))
	}
	s.add(p, r, st, depth, v2layout.Record{Value: r.Value, Action: Create}, l)
	p.prev = -1
	return p, nil
}

func (s *Store) remove(r *Request, st *state) (*plan, *Error) {
	kv, err := st.present()
	if err != nil {
		return nil, err
	}
	file, dir := s.layout.File(r.Path), s.layout.Dir(r.Path)
	inside, end := dir+"\x00", s.layout.End(r.Path)
	p := s.newPlan(st, len(st.ancestors))
	deleted := spanOf(kv, st.meta.Index)
	p.replaces()
	switch {
	case st.at.dir == nil:
		p.when(keyExists(file), absent(dir))
		p.do(client.OpDelete(file, client.WithPrevKV()))
	case r.Recursive && st.contents.foreign != "":
		return nil, notOurs(st.contents.foreign)
	case r.Recursive:
		if len(st.contents.ours) > 0 { // otherwise the directory was deleted meanwhile
			deleted = st.contents.ours[0]
		}
		deleted.key, deleted.end = dir, end
		p.when(keyExists(dir))
		p.do(client.OpDelete(dir, client.WithPrevKV()), client.OpDelete(inside, client.WithRange(end)))
	case !r.Dir:
		return nil, NewError(NotFile, r.Path)
	case st.inside != "":
		return nil, NewError(DirectoryNotEmpty, r.Path)
	default:
		p.when(keyExists(dir), absent(inside).WithRange(end))
		p.do(client.OpDelete(dir, client.WithPrevKV()))
	}
	p.when(deleted.stillOurs()...)
	p.do(s.recordDeletion(Delete, r.Path))
	return p, nil
}

func (s *Store) recordDeletion(action, path string) client.Op {
	return client.OpPut(s.layout.Deletion(), v2layout.Encode(v2layout.Deletion{Action: action, Path: path}))
}

// newPlan starts a plan with conditions on the ancestors: the first depth of them exist, and the next one, if any, does not.
func (s *Store) newPlan(st *state, depth int) *plan {
	p := &plan{prev: -1}
	for _, dir := range st.ancestors[:depth] {
		p.when(keyExists(s.layout.Dir(dir.path)))
	}
	if depth < len(st.ancestors) {
		missing := st.ancestors[depth].path
		p.when(absent(s.layout.Dir(missing)), absent(s.layout.File(missing)))
	}
	return p
}

// add puts a new node and its missing ancestors.
func (s *Store) add(p *plan, r *Request, st *state, depth int, record v2layout.Record, l lease) {
	for _, dir := range st.ancestors[depth:] {
		p.do(client.OpPut(s.layout.Dir(dir.path), v2layout.Encode(v2layout.Record{Silent: true})))
	}
	if depth < len(st.ancestors) {
		p.creates = st.ancestors[depth].path
	} else if r.Dir {
		p.creates = r.Path
	}
	if p.creates != "" {
		p.when(absent(s.layout.Dir(p.creates)).WithRange(s.layout.End(p.creates)))
	}
	known := p.prev
	s.put(p, r.Path, r.Dir, record, l)
	if known >= 0 {
		p.prev = known
	}
}

// put writes the record of the request's node.
func (s *Store) put(p *plan, path string, dir bool, record v2layout.Record, l lease) {
	p.key = s.layout.File(path)
	if dir {
		p.key, record.Value = s.layout.Dir(path), ""
	}
	record.Expiration = l.end
	p.record = v2layout.Encode(record)
	p.replaces()
	p.do(client.OpPut(p.key, p.record, client.WithLease(l.id), client.WithPrevKV()))
	if dir && l.id != client.NoLease {
		p.do(client.OpPut(s.layout.Expiring(path), ""))
	}
}

// nextNumber returns the name of the next in-order key. It equals the next index unless another write intervenes. It is always
// greater than the previous name, which the Order key holds.
func nextNumber(st *state, taken int64) int64 {
	last, _ := strconv.ParseInt(string(st.order.GetValue()), 10, 64) // 0 without one
	return max(st.meta.Index, last) + 1 + taken
}

// takeNumber makes the transaction allocate number, on condition that no number was allocated since the state was read.
func (s *Store) takeNumber(p *plan, dir string, st *state, number int64) {
	order := s.layout.Order(dir)
	p.when(client.Compare(client.ModRevision(order), "=", st.order.GetModRevision()))
	p.do(client.OpPut(order, strconv.FormatInt(number, 10)))
}
