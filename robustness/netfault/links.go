//go:build linux

package netfault

import "slices"

// Link is one direction of traffic: the packets sent from From to To.
type Link struct{ From, To string }

// String formats the link, such as "m1 to m2".
func (l Link) String() string { return l.From + " to " + l.To }

// OneWay returns the links from each node in from to each other node in to.
func OneWay(from, to []string) []Link {
	var links []Link
	for _, f := range from {
		for _, t := range to {
			if f != t {
				links = append(links, Link{f, t})
			}
		}
	}
	return links
}

// Both returns the two links between a and b.
func Both(a, b string) []Link { return []Link{{a, b}, {b, a}} }

// Split returns the links between different groups. It omits the links within a group.
func Split(groups ...[]string) []Link {
	var links []Link
	for i, from := range groups {
		for j, to := range groups {
			if i != j {
				links = append(links, OneWay(from, to)...)
			}
		}
	}
	return links
}

// Isolate returns the links in both directions between one and others. others may include one.
func Isolate(one string, others ...string) []Link {
	return Split([]string{one}, others)
}

// Bridge returns the links between two halves of others. Cutting them leaves middle as the only node that reaches both halves. others may
// include middle.
func Bridge(middle string, others ...string) []Link {
	rest := slices.DeleteFunc(slices.Clone(others), func(name string) bool { return name == middle })
	half := len(rest) / 2
	return Split(rest[:half], rest[half:])
}

// Ring arranges the nodes in a circle, and returns the links between those that are not neighbors. If these links are cut among five nodes,
// each node still reaches a majority, but no two reach the same one.
func Ring(names ...string) []Link {
	var links []Link
	for i, from := range names {
		for j, to := range names {
			if apart := (j - i + len(names)) % len(names); apart > 1 && apart < len(names)-1 {
				links = append(links, Link{from, to})
			}
		}
	}
	return links
}
