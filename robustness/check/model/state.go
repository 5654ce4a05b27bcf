// Package model is the reference model of the store: keys, leases and users as a pure function of a sequence of requests.
//
// It is written from etcd's documented semantics and shares no code with the server, so that the two do not share bugs. States are
// immutable: a step returns a new state that shares unchanged data with the previous one, which lets a search backtrack.
package model

import (
	"fmt"
	"hash/fnv"
	"time"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/mvccpb"
	"quoin.dev/quoin/robustness/check/persistent"
)

// Keys is the key space at one revision.
type Keys = persistent.Map[*mvccpb.KeyValue]

// State is the state of the store at one point in time.
type State struct {
	revision, compacted int64
	keys                Keys
	past                *version
	// lookup returns the keys of earlier revisions that past does not have.
	lookup func(revision int64) (Keys, bool)
	leases persistent.Map[lease] // by leaseKey
	auth   *auth
	// fingerprint is a hash of the sequence of all key changes, and leaseFingerprint is a hash of the current leases.
	fingerprint, leaseFingerprint uint64
}

// lease is a granted lease. Its keys are found by their Lease field.
type lease struct {
	ttl int64 // seconds, as granted
	// renewed is when the last acknowledged renewal was sent. The lease lasts at least its TTL from then.
	renewed time.Duration
}

// firstRevision is the revision of an empty store.
const firstRevision = 1

// New returns an empty store.
func New() *State {
	s := &State{revision: firstRevision, auth: newAuth()}
	s.past = s.past.next(s.revision, s.keys)
	return s
}

// At returns a store that holds keys at a revision and has no leases. If past is not nil, it supplies the keys of earlier revisions.
func At(revision int64, keys Keys, past func(revision int64) (Keys, bool)) *State {
	s := &State{revision: revision, keys: keys, lookup: past, auth: newAuth()}
	s.past = s.past.next(revision, keys)
	return s
}

// Revision returns the revision of the last change.
func (s *State) Revision() int64 { return s.revision }

// Keys returns the current key space.
func (s *State) Keys() Keys { return s.keys }

// Equal reports whether no future request can distinguish the two states. It compares their fingerprints.
func (s *State) Equal(o *State) bool {
	return s.revision == o.revision && s.compacted == o.compacted && s.fingerprint == o.fingerprint && s.leaseFingerprint == o.leaseFingerprint && s.auth.fingerprint == o.auth.fingerprint
}

// Hash returns a hash that is the same for equal states.
func (s *State) Hash() uint64 {
	return mix(s.fingerprint, uint64(s.revision), uint64(s.compacted), s.leaseFingerprint, s.auth.fingerprint)
}

// String summarizes the revision and the first keys.
func (s *State) String() string {
	text := fmt.Sprintf("revision %d", s.revision)
	n := 0
	s.keys.From("", func(key string, kv *mvccpb.KeyValue) bool {
		if n++; n > 12 {
			text += fmt.Sprintf("; %d keys", s.keys.Len())
			return false
		}
		text += fmt.Sprintf("; %q = %.32q (%d)", key, kv.Value, kv.ModRevision)
		return true
	})
	return text
}

// changed returns the state after a transaction that changed keys.
func (s *State) changed(keys Keys, events []*mvccpb.Event) *State {
	next := *s
	next.revision, next.keys = s.revision+1, keys
	next.past = s.past.next(next.revision, keys)
	for _, e := range events {
		next.fingerprint = mix(next.fingerprint, uint64(e.Type), hash(e.Kv.Key), hash(e.Kv.Value), uint64(e.Kv.Lease))
	}
	return &next
}

// withLease returns a copy of the state in which lease id is l.
func (s *State) withLease(id int64, l lease) *State {
	next := s.withoutLease(id)
	next.leases = next.leases.With(leaseKey(id), l)
	next.leaseFingerprint ^= l.fingerprint(id)
	return next
}

func (s *State) withoutLease(id int64) *State {
	next := *s
	if last, ok := s.leases.Get(leaseKey(id)); ok {
		next.leases = s.leases.Without(leaseKey(id))
		next.leaseFingerprint ^= last.fingerprint(id)
	}
	return &next
}

func (l lease) fingerprint(id int64) uint64 { return mix(uint64(id), uint64(l.ttl), uint64(l.renewed)) }

func leaseKey(id int64) string { return fmt.Sprintf("%016x", uint64(id)) }

// keysAt returns the key space at a revision, and whether it is known.
func (s *State) keysAt(revision int64) (Keys, bool) {
	if v := s.past.at(revision); v != nil {
		return v.keys, true
	}
	if s.lookup != nil {
		return s.lookup(revision)
	}
	return Keys{}, false
}

// attached returns the keys of a lease in order.
func (s *State) attached(id int64) []string {
	var keys []string
	s.keys.From("", func(key string, kv *mvccpb.KeyValue) bool {
		if kv.Lease == id {
			keys = append(keys, key)
		}
		return true
	})
	return keys
}

func (s *State) withAuth(a *auth) *State {
	next := *s
	next.auth = a
	return &next
}

// version is the key space at one revision. It links to the previous version and has a jump pointer to an older one, so that any version
// can be found in a logarithmic number of steps.
type version struct {
	revision     int64
	keys         Keys
	depth        int
	parent, jump *version
}

func (v *version) next(revision int64, keys Keys) *version {
	n := &version{revision: revision, keys: keys, parent: v, jump: v}
	if v == nil {
		return n
	}
	n.depth = v.depth + 1
	if v.jump != nil && v.jump.jump != nil && v.depth-v.jump.depth == v.jump.depth-v.jump.jump.depth {
		n.jump = v.jump.jump
	}
	return n
}

// at returns the latest version at or before a revision, or nil.
func (v *version) at(revision int64) *version {
	for v != nil && v.revision > revision {
		if v.jump != nil && v.jump.revision >= revision {
			v = v.jump
		} else {
			v = v.parent
		}
	}
	return v
}

func hash(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b)
	return h.Sum64()
}

// mix hashes a sequence of numbers.
func mix(numbers ...uint64) uint64 {
	h := uint64(0x9e3779b97f4a7c15)
	for _, n := range numbers {
		h ^= n + 0x9e3779b97f4a7c15 + h<<6 + h>>2
		h *= 0xff51afd7ed558ccd
		h ^= h >> 33
	}
	return h
}

// Request is the input of a step.
type Request struct {
	// User is the authenticated user, or empty.
	User string
	// Message is a request of the KV, Lease or Auth service, an *Expire or a *Foreign.
	Message any
	// Call and Return bound the time at which the request took effect.
	Call, Return time.Duration
	// Stretch bounds the election timeout, as a multiple of the default. 0 means 1.
	Stretch int
}

// Answer is what is known about the result of a request.
type Answer struct {
	// Response is nil if the request failed or its response is unknown.
	Response proto.Message
	// Error is the error message, if any.
	Error string
	// Revision is the revision that the request is known to have committed. It is used only if Response is nil.
	Revision int64
	// None means that nothing is known about the result, so the model accepts any.
	None bool
}

// Expire is the expiry of a lease. No client requests it.
type Expire struct{ Lease int64 }

// Foreign holds the observed events of one revision whose request is unknown.
type Foreign struct{ Events []*mvccpb.Event }

// Granted returns a state in which all leases that a request refers to exist.
func (s *State) Granted(request any) *State {
	for _, id := range leasesOf(request) {
		if _, ok := s.leases.Get(leaseKey(id)); !ok {
			s = s.withLease(id, lease{})
		}
	}
	return s
}
