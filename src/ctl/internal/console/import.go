package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/valueview"
)

// A transaction of an import stays within the default limits of a member.
const (
	batchKeys  = 128
	batchBytes = 512 << 10
)

func (r *request) prepareImport() (*change, error) {
	prefix := r.keyParam("prefix")
	f, _, err := r.http.FormFile("file")
	if err != nil {
		return nil, errors.New("choose a file")
	}
	defer f.Close()
	file, err := io.ReadAll(f)
	if err != nil {
		return nil, err
	}
	writes, leased, err := parseImport(file, prefix)
	if err != nil || len(writes) == 0 {
		return nil, cmp.Or(err, errors.New("the file has no keys"))
	}
	c := &change{next: r.link("keys", "prefix", prefix)}
	if writes = r.compareImport(prefix, writes, c); len(writes) == 0 {
		return nil, errors.New("all keys in the file already exist with the same values")
	}
	batches := batch(writes)
	if len(batches) > 1 {
		c.Notes = append(c.Notes, fmt.Sprintf("The import takes %d transactions. It stops if a key has changed since this preview.", len(batches)))
	}
	if leased > 0 {
		c.Notes = append(c.Notes, "The file has "+count(leased, "key")+" with a lease. Keys that the import creates will not expire.")
	}
	c.Title, c.Command = "Import "+count(len(writes), "key"), r.writeCommands(batches...)
	c.apply = func(_ context.Context, r *request) error { return r.applyImport(batches, int64(len(writes))) }
	return c, nil
}

// compareImport returns the writes that change something, with the revisions that they replace, and describes them in c.
func (r *request) compareImport(prefix string, writes []write, c *change) (needed []write) {
	slices.SortFunc(writes, func(a, b write) int { return strings.Compare(a.key, b.key) })
	total, overwritten := len(writes), 0
	need := func(w write, before []byte) {
		c.warnOfWrite(w, before, true)
		if needed = append(needed, w); len(needed) <= previewKeys {
			c.Diff = append(append(c.Diff, valueview.Line{Kind: "key", Text: label(w.key)}), valueview.Diff(before, []byte(w.value))...)
		}
	}
	reader := r.reader(prefix, "")
	for kv := range r.scan(reader, new(scanned)) {
		for ; len(writes) > 0 && writes[0].key <= string(kv.Key); writes = writes[1:] {
			if w := writes[0]; w.key != string(kv.Key) {
				need(w, nil)
			} else if w.value != string(kv.Value) {
				w.seen = kv.ModRevision
				need(w, kv.Value)
				overwritten++
			}
		}
		if len(writes) == 0 {
			break
		}
		reader.Skip(writes[0].key)
	}
	for _, w := range writes {
		need(w, nil)
	}
	if more := len(needed) - previewKeys; more > 0 {
		c.Diff = append(c.Diff, valueview.Line{Kind: "skipped", Text: count(more, "more key")})
	}
	c.Notes = append(c.Notes, fmt.Sprintf("%s new, %s overwritten, %s unchanged. Keys that are not in the file are kept.",
		number(len(needed)-overwritten), number(overwritten), number(total-len(needed))))
	return needed
}

func batch(writes []write) (batches [][]write) {
	start, bytes := 0, 0
	for i, w := range writes {
		size := 2*len(w.key) + len(w.value) // the key is in the condition too
		if bytes += size; i > start && (i-start == batchKeys || bytes > batchBytes) {
			batches, start, bytes = append(batches, writes[start:i]), i, size
		}
	}
	return append(batches, writes[start:])
}

func (r *request) applyImport(batches [][]write, total int64) error {
	progress := scanned{Total: total}
	for _, b := range batches {
		if err := r.commitWrites(b...); err != nil {
			if errors.Is(err, errConflict) {
				err = errors.New("a key has changed since the preview")
			}
			return fmt.Errorf("stopped after %d of %d keys (%w); import the file again to continue", progress.Keys, total, err)
		}
		if progress.Keys += int64(len(b)); r.due() {
			r.fill("applied", progress)
		}
	}
	return nil
}
