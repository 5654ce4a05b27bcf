package types

import (
	"fmt"
	"slices"
	"strings"

	"quoin.dev/pkg/clusterurl"
)

// URLsMap has the URLs of members by name.
type URLsMap map[string]URLs

// NewURLsMap reads a list in the form of --initial-cluster: "a=http://10.0.0.1:2380,a=http://10.0.1.1:2380,b=http://10.0.0.2:2380". An
// empty text is an empty map.
func NewURLsMap(s string) (URLsMap, error) {
	founders, err := clusterurl.ParseFounders(s)
	if err != nil {
		return nil, err
	}
	return newURLsMap(founders)
}

// NewURLsMapFromStringMap parses a map whose values are lists of URLs separated by sep.
func NewURLsMapFromStringMap(m map[string]string, sep string) (URLsMap, error) {
	lists := map[string][]string{}
	for name, text := range m {
		lists[name] = strings.Split(text, sep)
	}
	return newURLsMap(lists)
}

func newURLsMap(lists map[string][]string) (URLsMap, error) {
	all := URLsMap{}
	for name, list := range lists {
		urls, err := NewURLs(list)
		if err != nil {
			return nil, fmt.Errorf("URLs of %q: %w", name, err)
		}
		all[name] = urls
	}
	return all, nil
}

// String is the inverse of NewURLsMap, sorted by name and URL.
func (c URLsMap) String() string {
	founders := clusterurl.Founders{}
	for name, urls := range c {
		founders[name] = urls.StringSlice()
	}
	return founders.String()
}

// URLs returns the URLs of all members, sorted by text.
func (c URLsMap) URLs() []string {
	var all []string
	for _, urls := range c {
		all = append(all, urls.StringSlice()...)
	}
	slices.Sort(all)
	return all
}

// Len returns the number of names.
func (c URLsMap) Len() int { return len(c) }
