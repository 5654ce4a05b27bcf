package types

import (
	"maps"
	"slices"
	"sync"
)

// Set is a set of strings.
type Set interface {
	Add(string)
	Remove(string)
	// Contains reports whether all values are in the set. It returns true if none are given.
	Contains(val ...string) bool
	Equals(Set) bool
	Length() int
	// Values returns the strings in unspecified order.
	Values() []string
	// Copy returns a set of the same kind that is independent of this one.
	Copy() Set
	// Sub returns a copy without the strings that are in the other set.
	Sub(Set) Set
	// ContainsAll is Contains for a slice.
	ContainsAll(values []string) bool
}

// ThreadsafeSet is a Set that several goroutines may use at a time.
type ThreadsafeSet interface {
	Set
}

// NewUnsafeSet returns a set for one goroutine.
func NewUnsafeSet(values ...string) Set { return newUnsafeSet(values) }

// NewThreadsafeSet returns a set for several goroutines.
func NewThreadsafeSet(values ...string) ThreadsafeSet {
	return &safeSet{set: newUnsafeSet(values)}
}

type unsafeSet map[string]struct{}

func newUnsafeSet(values []string) unsafeSet {
	set := make(unsafeSet, len(values))
	for _, value := range values {
		set.Add(value)
	}
	return set
}

func (s unsafeSet) Add(value string)    { s[value] = struct{}{} }
func (s unsafeSet) Remove(value string) { delete(s, value) }
func (s unsafeSet) Length() int         { return len(s) }
func (s unsafeSet) Values() []string {
	return slices.AppendSeq(make([]string, 0, len(s)), maps.Keys(s))
}
func (s unsafeSet) Copy() Set { return maps.Clone(s) }

func (s unsafeSet) Contains(values ...string) bool { return s.ContainsAll(values) }

func (s unsafeSet) ContainsAll(values []string) bool {
	return !slices.ContainsFunc(values, func(value string) bool {
		_, ok := s[value]
		return !ok
	})
}

func (s unsafeSet) Equals(other Set) bool {
	values := other.Values()
	return len(values) == len(s) && s.ContainsAll(values)
}

func (s unsafeSet) Sub(other Set) Set {
	rest := maps.Clone(s)
	for _, value := range other.Values() {
		rest.Remove(value)
	}
	return rest
}

// safeSet is an unsafeSet behind a lock. The other set of Equals and Sub is read before the lock is taken, so no two are held at once.
type safeSet struct {
	mu  sync.RWMutex
	set unsafeSet // guarded by mu
}

func (s *safeSet) Add(value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set.Add(value)
}

func (s *safeSet) Remove(value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set.Remove(value)
}

func (s *safeSet) Contains(values ...string) bool { return s.ContainsAll(values) }

func (s *safeSet) ContainsAll(values []string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.set.ContainsAll(values)
}

func (s *safeSet) Equals(other Set) bool {
	values := newUnsafeSet(other.Values())
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.set.Equals(values)
}

func (s *safeSet) Length() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.set.Length()
}

func (s *safeSet) Values() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.set.Values()
}

func (s *safeSet) Copy() Set { return NewThreadsafeSet(s.Values()...) }

func (s *safeSet) Sub(other Set) Set {
	rest := newUnsafeSet(s.Values())
	return &safeSet{set: rest.Sub(other).(unsafeSet)}
}
