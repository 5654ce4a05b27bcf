package admin

import (
	"fmt"
	"strconv"
	"strings"

	"quoin.dev/client"
)

// ParseID parses a member ID in hexadecimal.
func ParseID(text string) (uint64, error) {
	return strconv.ParseUint(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "0x"), 16, 64)
}

// Match returns the member whose ID is ref, or else all members with that name. Names need not be unique, and one such as "db1" is
// also a valid ID.
func Match(members []*client.Member, ref string) (named []*client.Member) {
	id, err := ParseID(ref)
	for _, m := range members {
		if err == nil && m.ID == id {
			return []*client.Member{m}
		}
		if m.Name != "" && m.Name == strings.TrimSpace(ref) {
			named = append(named, m)
		}
	}
	return named
}

// NoMatch describes the members that ref could have meant.
func NoMatch(members []*client.Member, ref string) string {
	names := make([]string, len(members))
	for i, m := range members {
		if names[i] = m.Name; m.Name == "" {
			names[i] = fmt.Sprintf("%x (unstarted, so it has no name yet)", m.ID)
		}
	}
	return fmt.Sprintf("no member has the name or ID %q; the members are %s", ref, strings.Join(names, ", "))
}

// Ambiguous returns the error for a name that several members have.
func Ambiguous(named []*client.Member) error {
	ids := make([]string, len(named))
	for i, m := range named {
		ids[i] = fmt.Sprintf("%x at %s", m.ID, strings.Join(m.PeerURLs, ","))
	}
	return fmt.Errorf("%d members are named %q; give the ID of one: %s", len(named), named[0].Name, strings.Join(ids, ", "))
}
