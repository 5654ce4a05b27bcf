package keys

import (
	"quoin.dev/client"
)

// This file explains whether a set of roles permits access to a key range.

// RootRole is the role that may do everything, whatever its permissions say.
const RootRole = "root"

// Role is a role and its permissions.
type Role struct {
	Name        string
	Permissions []*client.Permission
}

// Grant is one permission of a role.
type Grant struct {
	Role       string
	Permission *client.Permission
}

// Verdict is the result of Check.
type Verdict struct {
	// By is a minimal set of permissions that covers the range, in key order. If Granted is false, it covers the
	// keys before Missing.
	By []Grant
	// Granted is true if the permissions cover the whole range.
	Granted bool
	// Missing is the first key that no permission covers.
	Missing []byte
}

// rootPermission is the implicit permission of the root role.
var rootPermission = &client.Permission{PermType: client.PermReadWrite, RangeEnd: []byte{0}}

// CheckPermission reports whether the roles together permit access, PermRead or PermWrite, to a key range. Like the server,
// it combines the permissions of all roles and merges adjacent ranges. An empty end means the single key. An end of
// one zero byte means no upper bound.
func CheckPermission(roles []Role, access client.PermissionType, key, end []byte) Verdict {
	var grants []Grant
	for _, r := range roles {
		if r.Name == RootRole {
			return Verdict{Granted: true, By: []Grant{{RootRole, rootPermission}}}
		}
		for _, p := range r.Permissions {
			if p.PermType == access || p.PermType == client.PermReadWrite {
				grants = append(grants, Grant{r.Name, p})
			}
		}
	}
	want := newSpan(key, end)
	v := Verdict{}
	for at := want.from; ; {
		next, reach, found := farthest(grants, at)
		if !found {
			v.Missing = []byte(at)
			return v
		}
		v.By = append(v.By, next)
		if reach.open || !want.open && reach.to >= want.to {
			v.Granted = true
			return v
		}
		at = reach.to // always advances, since reach covers at
	}
}

// farthest returns the permission that covers the key at and extends farthest beyond it.
func farthest(grants []Grant, at string) (best Grant, reach span, found bool) {
	for _, g := range grants {
		s := newSpan(g.Permission.Key, g.Permission.RangeEnd)
		if s.covers(at) && (!found || !reach.open && (s.open || s.to > reach.to)) {
			best, reach, found = g, s, true
		}
	}
	return best, reach, found
}

// span is the key range [from, to). If open is set, it has no upper bound.
type span struct {
	from, to string
	open     bool
}

func newSpan(key, end []byte) span {
	switch {
	case len(end) == 0:
		return span{from: string(key), to: string(key) + "\x00"}
	case len(end) == 1 && end[0] == 0:
		return span{from: string(key), open: true}
	default:
		return span{from: string(key), to: string(end)}
	}
}

func (s span) covers(key string) bool { return s.from <= key && (s.open || key < s.to) }
