package client

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// Cmp is a condition of a transaction on one key, or on each key of a range. It is made by Value, Version,
// CreateRevision, ModRevision or LeaseValue and completed by Compare.
//
// A missing key has version, revisions and lease 0; a condition on its value is never met.
//
// A copy of a Cmp is independent of the original, except for changes made through GetCompare.
type Cmp struct {
	message *pb.Compare // shared by copies: methods replace it and never change it; nil = the zero condition
}

// CompareTarget is what a condition compares.
type CompareTarget int

// Targets of conditions.
const (
	CompareVersion CompareTarget = iota
	CompareCreated
	CompareModified
	CompareValue
)

// CompareResult is how a condition compares.
type CompareResult int

// Compare completes a condition: result is one of =, !=, >, <; v is a string for Value, an int, int64 or LeaseID for the
// others. It panics on anything else.
func Compare(cmp Cmp, result string, v any) Cmp {
	m := cmp.copyMessage()
	switch result {
	case "=":
		m.Result = pb.Compare_EQUAL
	case "!=":
		m.Result = pb.Compare_NOT_EQUAL
	case ">":
		m.Result = pb.Compare_GREATER
	case "<":
		m.Result = pb.Compare_LESS
	default:
		panic("Unknown result op")
	}
	if m.Target == pb.Compare_VALUE {
		s, ok := v.(string)
		if !ok {
			panic(fmt.Sprintf("bad compare value: %T, want a string", v))
		}
		m.TargetUnion = &pb.Compare_Value{Value: []byte(s)}
		return Cmp{m}
	}
	n := mustInt64(v)
	switch m.Target {
	case pb.Compare_VERSION:
		m.TargetUnion = &pb.Compare_Version{Version: n}
	case pb.Compare_CREATE:
		m.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: n}
	case pb.Compare_MOD:
		m.TargetUnion = &pb.Compare_ModRevision{ModRevision: n}
	case pb.Compare_LEASE:
		m.TargetUnion = &pb.Compare_Lease{Lease: n}
	default:
		panic("Unknown compare type")
	}
	return Cmp{m}
}

func mustInt64(v any) int64 {
	switch n := v.(type) {
	case int64:
		return n
	case int:
		return int64(n)
	case LeaseID:
		return int64(n)
	}
	panic(fmt.Sprintf("bad value: %T, want an integer", v))
}

// FromCompare returns a condition that holds a deep copy of c.
func FromCompare(c *pb.Compare) Cmp { return Cmp{proto.CloneOf(c)} }

func newCmp(key string, target pb.Compare_CompareTarget) Cmp {
	return Cmp{&pb.Compare{Key: []byte(key), Target: target}}
}

// Value is a condition on the value of a key.
func Value(key string) Cmp { return newCmp(key, pb.Compare_VALUE) }

// Version is a condition on the number of puts since a key was created; 0 = there is no such key.
func Version(key string) Cmp { return newCmp(key, pb.Compare_VERSION) }

// CreateRevision is a condition on the revision that created a key; 0 = there is no such key.
func CreateRevision(key string) Cmp { return newCmp(key, pb.Compare_CREATE) }

// ModRevision is a condition on the revision of the last change of a key; 0 = there is no such key.
func ModRevision(key string) Cmp { return newCmp(key, pb.Compare_MOD) }

// LeaseValue is a condition on the lease of a key; NoLease = none.
func LeaseValue(key string) Cmp { return newCmp(key, pb.Compare_LEASE) }

// WithRange applies the condition to every key in [key, end).
func (cmp Cmp) WithRange(end string) Cmp {
	m := cmp.copyMessage()
	m.RangeEnd = []byte(end)
	return Cmp{m}
}

// WithPrefix widens the condition to every key that begins with the given one.
func (cmp Cmp) WithPrefix() Cmp {
	m := cmp.copyMessage()
	m.RangeEnd = prefixEnd(m.Key)
	return Cmp{m}
}

// KeyBytes returns the key.
func (cmp *Cmp) KeyBytes() []byte { return cmp.message.GetKey() }

// WithKeyBytes sets the key.
func (cmp *Cmp) WithKeyBytes(key []byte) {
	m := cmp.copyMessage()
	m.Key = key
	cmp.message = m
}

// ValueBytes returns the value to compare with, nil for a condition that is not on the value.
func (cmp *Cmp) ValueBytes() []byte { return cmp.message.GetValue() }

// WithValueBytes sets the value to compare with. It does nothing to a condition that is not on the value.
func (cmp *Cmp) WithValueBytes(v []byte) {
	if cmp.message.GetTarget() != pb.Compare_VALUE {
		return
	}
	m := cmp.copyMessage()
	m.TargetUnion = &pb.Compare_Value{Value: v}
	cmp.message = m
}

// GetCompare returns the underlying message. Modifying it modifies the condition.
func (cmp *Cmp) GetCompare() *pb.Compare {
	if cmp.message == nil {
		cmp.message = &pb.Compare{}
	}
	return cmp.message
}

// Clone returns a condition that shares nothing with this one.
func (cmp *Cmp) Clone() Cmp { return FromCompare(cmp.message) }

// copyMessage returns a shallow copy of the message for the caller to modify.
func (cmp Cmp) copyMessage() *pb.Compare {
	from := cmp.message
	return &pb.Compare{
		Result: from.GetResult(), Target: from.GetTarget(), Key: from.GetKey(), RangeEnd: from.GetRangeEnd(), TargetUnion: from.GetTargetUnion(),
	}
}
