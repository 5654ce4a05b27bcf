package clientcheck

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// Operation is what a request does to keys.
type Operation string

// The operations.
const (
	Put    Operation = "put"
	Delete Operation = "delete"
	Read   Operation = "read"
)

// Request is a part of the routine at which a fault can be aimed.
type Request struct {
	Operation Operation
	activity  activity
	// anyName means that it also stands for keys that differ only in their names, such as that of the next job.
	anyName bool
}

// AnyDelete stands for the deletes of all keys.
var AnyDelete = Request{Operation: Delete}

// PutOf returns the request that puts a key.
func PutOf(key string) Request {
	return Request{Operation: Put, activity: activity{verb: writing, key: key}}
}

// String returns a phrase such as `put of "a"`.
func (r Request) String() string {
	if r.activity.isFamily {
		return string(r.Operation) + " of keys like " + quote(r.activity.key+"*")
	}
	return string(r.Operation) + " of " + quote(r.activity.key)
}

// compare puts writes first, since they reveal more.
func (r Request) compare(other Request) int {
	order := []Operation{Put, Delete, Read}
	return cmp.Or(cmp.Compare(slices.Index(order, r.Operation), slices.Index(order, other.Operation)), cmp.Compare(r.String(), other.String()))
}

func (r Request) covers(one Request) bool {
	renamed := r.anyName && r.activity.outline() == one.activity.outline() && r.activity.family() == one.activity.family()
	return r.Operation == one.Operation && (renamed || r == AnyDelete || r.activity == one.activity || r.activity == one.activity.family())
}

// AskedIn reports whether a message asks for the request, on any condition.
func (r Request) AskedIn(request proto.Message) bool {
	for op := range operations(request) {
		one := Request{Operation: Read, activity: activity{verb: reading, key: string(op.GetKey())}}
		switch op.(type) {
		case *pb.PutRequest:
			one.Operation, one.activity.verb = Put, writing
		case *pb.DeleteRangeRequest:
			one.Operation, one.activity.verb = Delete, writing
		}
		if r.covers(one) {
			return true
		}
	}
	return false
}

// DoneIn reports whether a response shows that the request was executed.
func (r Request) DoneIn(request, response proto.Message) bool {
	return slices.ContainsFunc(effectsOf(request, response).done(), r.covers)
}

// done returns the writes, or else the reads, in a fixed order.
func (e effects) done() (list []Request) {
	for key := range e.writes {
		one := Request{Operation: Delete, activity: activity{verb: writing, key: key}}
		if slices.ContainsFunc(e.puts, func(put *pb.PutRequest) bool { return string(put.Key) == key }) {
			one.Operation = Put
		}
		list = append(list, one)
	}
	if len(list) == 0 {
		for keys := range e.reads {
			list = append(list, Request{Operation: Read, activity: activity{verb: reading, key: keys.start}})
		}
	}
	slices.SortFunc(list, Request.compare)
	return list
}

// Counterpart returns the request of this routine that corresponds to one of another routine of the same application, in which the names
// may differ. It reports false if there is none.
func (r Routine) Counterpart(other Routine, wanted Request) (Request, bool) {
	if slices.Contains(r.Requests, wanted) {
		return wanted, true
	}
	// Requests that differ only in their names correspond in order.
	closest := func(in, exclude []Request) (list []Request) {
		words, most := wanted.activity.words(), 0
		for _, one := range in {
			if one.Operation != wanted.Operation || slices.Contains(exclude, one) {
				continue
			}
			switch n := shared(words, one.activity); {
			case n > most:
				list, most = []Request{one}, n
			case n == most:
				list = append(list, one)
			}
		}
		return list
	}
	own := closest(r.Requests, other.Requests)
	if len(own) == 0 {
		return Request{}, false
	}
	return own[max(0, slices.Index(closest(other.Requests, r.Requests), wanted))%len(own)], true
}
