package types

import (
	"net/url"
	"sort"
	"strings"

	"quoin.dev/pkg/clusterurl"
)

// URLs are URLs of one member. NewURLs returns them sorted by text; the sort.Interface is for lists made by hand.
type URLs []url.URL

// NewURLs parses and sorts http, https, unix and unixs URLs. An empty list or an invalid URL is an error.
func NewURLs(strs []string) (URLs, error) {
	urls, err := clusterurl.ParseList(strs)
	return URLs(urls), err
}

// MustNewURLs is like NewURLs, but panics on error.
func MustNewURLs(strs []string) URLs {
	urls, err := NewURLs(strs)
	if err != nil {
		panic("types: " + err.Error())
	}
	return urls
}

// String joins the URLs with commas.
func (us URLs) String() string { return strings.Join(us.StringSlice(), ",") }

// StringSlice returns the text of each URL, in their present order.
func (us URLs) StringSlice() []string {
	texts := make([]string, len(us))
	for i := range us {
		texts[i] = us[i].String()
	}
	return texts
}

// Sort sorts the URLs by text.
func (us *URLs) Sort() { sort.Sort(us) }

func (us URLs) Len() int           { return len(us) }
func (us URLs) Less(i, j int) bool { return us[i].String() < us[j].String() }
func (us URLs) Swap(i, j int)      { us[i], us[j] = us[j], us[i] }
