package command

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"quoin.dev/backup/internal/agent"
	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
	"quoin.dev/backup/internal/objstore"
	"quoin.dev/backup/internal/rebuild"
	"quoin.dev/pkg/cli"
)

// archiveFlags say where the backups are and how they are encrypted.
type archiveFlags struct {
	urlFlag, url           string
	identities, recipients []string
	maxManifests           int64 // 0 for the commands that write: retention must work on any number
}

func (f *archiveFlags) defineURL(fs *pflag.FlagSet, name string, otherVariables ...string) {
	f.urlFlag = name
	envFlag(fs, textValue(&f.url, "URL"), name, "a directory, or an s3://, gs:// or azblob:// URL", otherVariables...)
}

// defaultMaxManifests covers two years of increments every 10 s and hourly copies, if nothing is deleted.
const defaultMaxManifests = 10_000_000

func (f *archiveFlags) defineFrom(fs *pflag.FlagSet) {
	f.defineURL(fs, "from", envPrefix+"TO")
	f.maxManifests = defaultMaxManifests
	envFlag(fs, &value{kind: "int", text: strconv.Itoa(defaultMaxManifests), parse: func(text string) (err error) {
		if f.maxManifests, err = strconv.ParseInt(text, 10, 64); err != nil || f.maxManifests < 0 {
			return errors.New("specify a positive integer, or 0 for no limit")
		}
		return nil
	}}, "max-manifests", "refuse a destination with more manifests, to limit memory use (0: no limit)")
}

func (f *archiveFlags) open(ctx context.Context) (*archive.Archive, error) {
	if f.url == "" {
		return nil, cli.Usagef("--%s is required: a directory, or a URL such as s3://BUCKET/PREFIX", f.urlFlag)
	}
	ring, err := keyring.Load(f.identities, f.recipients)
	if err != nil {
		return nil, err
	}
	store, err := objstore.Open(ctx, f.url)
	if err != nil && !errors.Is(err, objstore.ErrDenied) {
		return nil, cli.Usagef("--%s: %w", f.urlFlag, err)
	}
	if err != nil {
		return nil, err
	}
	return &archive.Archive{Store: store, Keyring: ring, MaxManifests: f.maxManifests}, nil
}

func (f *archiveFlags) load(ctx context.Context) (*archive.Archive, catalog.Catalog, error) {
	arc, err := f.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	cat, err := arc.Load(ctx)
	if errors.Is(err, archive.ErrTooMany) {
		err = fmt.Errorf("%w (the limit is %d); add --max-manifests=0 to read them all, which takes about 100 MB of "+
			"memory for each million. To have fewer, back up with --keep, give each cluster its own destination, or "+
			"delete old timelines", err, f.maxManifests)
	}
	return arc, cat, err
}

func defineTempDir(fs *pflag.FlagSet, to *string) {
	envFlag(fs, textValue(to, "dir"), "temp-dir", "directory for the temporary, unencrypted copy of the database (default $TMPDIR or /var/tmp)")
}

// selectionFlags choose a state among the backups.
type selectionFlags struct {
	archiveFlags
	catalog.Selection
	// newestWillDo accepts the newest timeline even if its cluster may have lost the data of an earlier one.
	newestWillDo bool
	// forUndo means that quoinctl compares the state with the running cluster, and that an older state than requested would delete writes.
	forUndo bool
}

func (f *selectionFlags) define(fs *pflag.FlagSet) {
	f.defineFrom(fs)
	envFlag(fs, listValue(&f.identities), "age-identity", "files with secret keys for decrypting")
	envFlag(fs, &value{kind: "time", parse: func(text string) (err error) {
		f.At, err = parseTime(text)
		return err
	}}, "at", "select the state at this time, such as 2026-03-01T14:30:00Z")
	fs.Var(&value{kind: "int", parse: func(text string) (err error) {
		if f.Revision, err = strconv.ParseInt(text, 10, 64); err != nil || f.Revision < 1 {
			return errors.New("the revision must be a positive integer")
		}
		return nil
	}}, "revision", "select the state at this revision")
	fs.Var(textValue(&f.Copy, "ID"), "copy", "select this full copy; with --at or --revision, start from it")
	envFlag(fs, textValue(&f.Timeline, "ID"), "timeline", "use only this timeline, as shown by list; restoring or wiping a cluster starts a new one")
}

// parseTime insists on a zone: a guess could restore a state that is hours off.
func parseTime(text string) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700"} {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil && !t.IsZero() {
			return t, nil
		}
	}
	return time.Time{}, errors.New("specify a date, time and time zone, such as 2026-03-01T14:30:00Z or 2026-03-01T15:30+01:00")
}

// job resolves the selection. If it is ambiguous, job lists the timelines. It returns the catalog also if the selection fails.
func (a *app) job(ctx context.Context, f *selectionFlags) (*rebuild.Job, catalog.Catalog, error) {
	if f.Revision != 0 && !f.At.IsZero() {
		return nil, nil, cli.Usagef("specify --at or --revision, not both")
	}
	arc, cat, err := f.load(ctx)
	if err != nil {
		return nil, nil, err
	}
	p, err := rebuild.Resolve(ctx, arc, cat, f.Selection)
	if err == nil {
		err = a.checkChoice(cat, p, f)
	}
	if errors.Is(err, catalog.ErrAmbiguous) {
		a.printTimelines(cat)
	}
	if err != nil {
		return nil, cat, err
	}
	agent.WarnOfWrongDates(a.log, p.Timeline)
	beyondIncrements := !f.At.IsZero() && f.At.After(p.Timeline.Reach(p.Copy).Time())
	if beyondIncrements && !p.Timeline.WasIdle(p.Revision, f.At, time.Now()) {
		if f.forUndo || p.Timeline.MissedWritesAfter(p.Revision) {
			return nil, cat, &catalog.OutageError{Candidates: catalog.Span{First: p.Revision}}
		}
		a.log.Warn("no increments cover the requested time, so the state may be older", zap.Int64("revision", p.Revision))
	}
	return a.jobFor(arc, p), cat, nil
}

// checkChoice fails or warns if the state that was chosen by default may lack data that another one has.
func (a *app) checkChoice(cat catalog.Catalog, p *catalog.Plan, f *selectionFlags) error {
	doubt := cat.CheckEvident(f.Selection, p.Timeline)
	if doubt == nil && !f.forUndo {
		doubt = p.CheckGaps(f.Selection)
	}
	switch earlier := cat.Replaced(f.Selection, p.Timeline); {
	case doubt != nil && f.newestWillDo:
		a.log.Warn("a restore would ask which state to take", zap.String("reason", doubt.Error()))
	case doubt != nil:
		return doubt
	case earlier != nil && !f.newestWillDo && !f.forUndo:
		a.log.Warn("the cluster was restored or recovered, and may lack the last writes of an earlier timeline; --timeline selects that",
			zap.Stringer("timeline", earlier.ID), zap.Time("ended", earlier.Head().Time()))
	}
	return nil
}

func (a *app) jobFor(arc *archive.Archive, p *catalog.Plan) *rebuild.Job {
	return &rebuild.Job{Archive: arc, Plan: p, Hash: p.RecordedHash(), Log: a.log}
}
