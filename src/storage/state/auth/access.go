package auth

import (
	"sync"

	"quoin.dev/api/authpb"
)

// copiedRoleBytes is the memory of a role up to which each user keeps its own copy of the grants, merged with those of its other roles.
// Copies of larger ones would take memory in proportion to users times permissions.
const copiedRoleBytes = 2 << 10

// access is the union of several grants.
type access []*grants

// sharedGrants are the grants of one large role, which are computed on first use.
type sharedGrants struct {
	resolve sync.Once
	grants  grants
}

// accessOf returns what the roles of a user grant.
func (v *View) accessOf(u *user) access {
	u.resolve.Do(func() {
		var copied []*authpb.Role
		for _, name := range u.row.Roles {
			switch r := v.roles.entry(name); {
			case r.value == nil:
			case r.sums.bytes <= copiedRoleBytes:
				copied = append(copied, r.value)
			default:
				r.shared.resolve.Do(func() { r.shared.grants = grantsOf([]*authpb.Role{r.value}) })
				u.access = append(u.access, &r.shared.grants)
			}
		}
		if len(copied) > 0 {
			u.access = append(u.access, new(grantsOf(copied)))
		}
	})
	return u.access
}

// A keyKind selects the keys that may be read, or those that may be written.
type keyKind func(*grants) spans

func readable(g *grants) spans { return g.read }
func writable(g *grants) spans { return g.write }

// spanWith finds a span that has the key.
func (a access) spanWith(kind keyKind, key string) (span, bool) {
	for _, g := range a {
		if s, ok := spanWith(kind(g), key); ok {
			return s, true
		}
	}
	return span{}, false
}

// contains is spans.contains for the union.
func (a access) contains(kind keyKind, key, end []byte) bool {
	if len(a) == 1 {
		return kind(a[0]).contains(key, end)
	}
	wanted := spanOf(string(key), string(end))
	for next := wanted.begin; ; {
		s, ok := a.spanWith(kind, next)
		if !ok || s.unbounded || !wanted.unbounded && wanted.end <= s.end {
			return ok
		}
		next = s.end
	}
}
