package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"quoin.dev/api/mvccpb"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/valueview"
	"quoin.dev/pkg/input"
)

// recordLimit lets a key take up a whole form.
var recordLimit = input.Limit{What: "one key", Bytes: 32 << 20}

// export writes a prefix as of one revision.
func (r *request) export(w io.Writer) error {
	return errorOf(keys.Export(r.ctx, r.reader(r.keyParam("prefix"), ""), w))
}

func (r *request) prepareImport() (*change, error) {
	prefix := r.keyParam("prefix")
	upload, _, err := r.http.FormFile("file")
	if err != nil {
		return nil, errors.New("choose a file")
	}
	defer upload.Close()
	file, err := keys.ReadFile(upload, keys.FileRules{Prefix: prefix, Record: recordLimit})
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var preview importPreview
	options := keys.Options{Preview: preview.add, Reset: func() { preview = importPreview{} }, InMemory: true, StopAtConflict: true}
	plan, err := keys.Import{Options: options, Overwrite: true}.Plan(r.ctx, r.store(), file)
	if err != nil {
		return nil, err
	}
	plan.Suspend()
	switch {
	case file.Keys == 0:
		return nil, errors.New("the file has no keys")
	case plan.Writes() == 0 && plan.Skipped == 0:
		return nil, errors.New("all keys in the file already exist with the same values")
	case plan.Writes() == 0:
		return nil, errors.New(describeSkipped(plan))
	}
	c := &preview.change
	c.Title, c.next = "Import "+count(plan.Writes(), "key"), r.link("keys", "prefix", prefix)
	c.Command = r.writeCommands(slices.Collect(slices.Chunk(preview.writes, keys.BatchKeys))...)
	c.apply = func(_ context.Context, r *request) error { return r.applyImport(plan) }
	c.describeImport(plan)
	if plan.Unleased > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("The file has no lease for %s with one, which will no longer expire.", count(plan.Unleased, "key")))
	}
	return c, nil
}

// An importPreview collects what the page shows of the writes.
type importPreview struct {
	change
	shown      int
	writes     []keys.Write // until they are too long to be shown as a command
	writeBytes int
}

func (p *importPreview) add(w keys.Write, now *mvccpb.KeyValue) {
	p.warnOfWrite(w, now.GetValue(), true)
	if p.shown < previewKeys {
		p.shown++
		p.Diff = append(p.Diff, valueview.Line{Kind: "key", Text: label(w.Key)})
		p.Diff = append(p.Diff, valueview.Diff(now.GetValue(), []byte(w.Value))...)
	}
	if p.writeBytes <= maxCommandBytes {
		p.writes = append(p.writes, w)
		p.writeBytes += len(w.Key) + len(w.Value)
	}
}

func (c *change) describeImport(plan *keys.Plan) {
	if more := plan.Writes() - previewKeys; more > 0 {
		c.Diff = append(c.Diff, valueview.Line{Kind: "skipped", Text: count(more, "more key")})
	}
	c.Notes = append(c.Notes, fmt.Sprintf("%s new, %s overwritten, %s unchanged. Keys that are not in the file are kept.",
		number(plan.Created), number(plan.Changed), number(plan.Unchanged)))
	if plan.Writes() > 1 {
		c.Notes = append(c.Notes, "The import may take several transactions. It stops if a key has changed since this preview.")
	}
	if plan.Skipped > 0 {
		c.Warnings = append(c.Warnings, describeSkipped(plan)+".")
	}
}

// describeSkipped names the first keys that an import leaves out.
func describeSkipped(plan *keys.Plan) string {
	text, listed := "The import skips keys:", 0
	_ = plan.EachSkipped(func(key string, why keys.Reason) error { // a plan in memory cannot fail
		if listed++; listed <= previewKeys {
			text += fmt.Sprintf(" %s (%s);", label(key), why)
		}
		return nil
	})
	return fmt.Sprintf("%s %s in all. `quoinctl import --without-leases` imports keys whose lease does not exist", text, number(listed))
}

func (r *request) applyImport(plan *keys.Plan) error {
	defer plan.Close()
	result, err := plan.Apply(r.ctx, r.store(), func(done int64) {
		if r.due() {
			r.fill("applied", scanned{Keys: done, Total: plan.Writes()})
		}
	})
	switch {
	case err != nil:
		return fmt.Errorf("stopped after %d of %d keys (%w); import the file again to continue", result.Writes(), plan.Writes(), err)
	case result.Skipped > plan.Skipped:
		return fmt.Errorf("wrote %d of %d keys. %s", result.Writes(), plan.Writes(), describeSkipped(plan))
	}
	return nil
}
