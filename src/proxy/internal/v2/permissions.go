package v2

import (
	"bytes"
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/storage/v2layout"
)

// patterns are a role's permissions in v2 form: exact paths, or prefixes that end in *.
type patterns struct {
	Read  []string `json:"read"`
	Write []string `json:"write"`
}

// rootPatterns are the key permissions of the root role, which also has every other privilege.
var rootPatterns = patterns{Read: []string{"/*"}, Write: []string{"/*"}}

// interval is the key range of a v3 permission. A role has at most one permission per interval.
type interval struct{ from, to string }

// permissions returns the v3 permissions that a role needs for the patterns.
//
// A write compares and returns the previous value, so write access implies read access. A write also reads the ancestor
// directories, creates missing ones, and writes the internal keys outside the tree. Directory keys are granted as single keys and
// a pattern's file as an interval, so that granted can recover the patterns.
func permissions(l v2layout.Layout, p patterns) map[interval]client.PermissionType {
	all := map[interval]client.PermissionType{}
	grant := func(from, to string, t client.PermissionType) {
		if at := (interval{from, to}); all[at] == client.PermRead { // PermRead is the zero value and the weakest type
			all[at] = t
		}
	}
	for _, path := range p.Read {
		grantPattern(l, path, client.PermRead, grant)
		grant(l.Deletion(), "", client.PermRead)
	}
	for _, path := range p.Write {
		grantPattern(l, path, client.PermReadWrite, grant)
		grant(l.Internal(), client.GetPrefixRangeEnd(l.Internal()), client.PermReadWrite)
	}
	return all
}

func grantPattern(l v2layout.Layout, pattern string, t client.PermissionType, grant func(from, to string, t client.PermissionType)) {
	path, all := strings.CutSuffix("/"+strings.TrimLeft(pattern, "/"), "*")
	if all {
		grant(l.File(path), client.GetPrefixRangeEnd(l.File(path)), t)
	} else {
		grant(l.File(path), l.File(path)+"\x00", t)
		grant(l.Dir(path), "", t)
	}
	for i := 1; i < len(path); i++ {
		if path[i] == '/' {
			grant(l.File(path[:i]), "", client.PermRead)
			grant(l.Dir(path[:i]), "", t)
		}
	}
}

// granted converts permissions back to patterns. It also returns the permissions that cover keys of the v2 API.
func granted(l v2layout.Layout, all []*client.Permission) (patterns, map[interval]client.PermissionType) {
	p := patterns{Read: []string{}, Write: []string{}}
	ours := map[interval]client.PermissionType{}
	for _, perm := range all {
		tree := bytes.HasPrefix(perm.Key, []byte(l.Dir("/")))
		if !tree && !bytes.HasPrefix(perm.Key, []byte(l.Internal())) {
			continue
		}
		ours[interval{string(perm.Key), string(perm.RangeEnd)}] = perm.PermType
		if !tree || len(perm.RangeEnd) == 0 {
			continue
		}
		pattern := strings.TrimPrefix(string(perm.Key), string(l))
		if string(perm.RangeEnd) != string(perm.Key)+"\x00" {
			pattern += "*"
		}
		if perm.PermType != client.PermWrite {
			p.Read = append(p.Read, pattern)
		}
		if perm.PermType != client.PermRead {
			p.Write = append(p.Write, pattern)
		}
	}
	slices.Sort(p.Read)
	slices.Sort(p.Write)
	return p, ours
}
