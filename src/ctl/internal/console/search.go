package console

import (
	"bytes"
	"cmp"
	"slices"
	"unicode/utf8"

	"quoin.dev/client"
)

const (
	searchResults = 100
	// matchContextBytes is how much of a value is shown before a match.
	matchContextBytes = 30
	largestEntries    = 50
)

// search reads a prefix page by page, until it has a page of matches.
func (r *request) search() error {
	prefix, text, inValues := r.keyParam("prefix"), r.keyParam("text"), r.param("values")
	page := data{"Prefix": prefix, "Text": text, "Values": inValues}
	r.show("search", page)
	var opts []client.OpOption
	if inValues == "" {
		opts = append(opts, client.WithKeysOnly())
	}
	var progress scanned
	found, needle := 0, []byte(text)
	for kv := range r.scan(r.reader(prefix, r.keyParam("from"), opts...), &progress) {
		if at := bytes.Index(kv.Value, needle); at >= 0 || bytes.Contains(kv.Key, needle) {
			if found == searchResults {
				page["Next"] = kv.Key
				break
			}
			for at = max(0, at-matchContextBytes); at > 0 && !utf8.RuneStart(kv.Value[at]); {
				at--
			}
			r.add("matches", data{"Key": kv.Key, "Excerpt": kv.Value[at:]})
			found++
		}
		if r.due() {
			r.fill("progress", progress)
		}
	}
	if page["Found"], page["Scanned"] = found, progress; r.ctx.Err() == nil {
		r.render(update{Target: "progress"}, "searched", page)
	}
	return nil
}

// sizes adds up keys and values for each entry below a prefix, and keeps the largest entries.
func (r *request) sizes() error {
	prefix := r.keyParam("prefix")
	r.show("sizes", data{"Prefix": prefix})
	var progress scanned
	var largest []entry
	var open entry
	var total int64
	for kv := range r.scan(r.reader(prefix, ""), &progress) {
		if e := r.entryOf(prefix, string(kv.Key)); e.Path != open.Path {
			largest, open = rank(largest, open), e
		}
		size := int64(len(kv.Key) + len(kv.Value))
		open.Keys, open.Bytes, total = open.Keys+1, open.Bytes+size, total+size
		if r.due() {
			r.fill("largest", data{"Entries": rank(slices.Clone(largest), open), "Bytes": total})
			r.fill("progress", progress)
		}
	}
	if r.ctx.Err() == nil {
		r.fill("largest", data{"Entries": rank(largest, open), "Bytes": total})
		r.render(update{Target: "progress"}, "measured", data{"Scanned": progress, "Bytes": total})
	}
	return nil
}

// rank inserts e into the largest entries, behind those of the same size.
func rank(largest []entry, e entry) []entry {
	if e.Keys == 0 {
		return largest
	}
	at, _ := slices.BinarySearchFunc(largest, e, func(a, b entry) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), -1) })
	largest = slices.Insert(largest, at, e)
	return largest[:min(len(largest), largestEntries)]
}
