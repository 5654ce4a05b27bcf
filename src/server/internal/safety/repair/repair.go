package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/sleep"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/wal"
)

const (
	// retryInterval is the pause before the peers are asked again.
	retryInterval = 250 * time.Millisecond
	// maxRetryInterval bounds the pause after failed downloads, each of which costs a peer as much as a snapshot.
	maxRetryInterval = 10 * time.Second
	// warningInterval is how often a lasting wait is logged again.
	warningInterval = time.Minute
	// reserveBytes is the free space that a repair leaves, besides the database.
	reserveBytes = 16 << 20
)

// What a repair waits for. Clients see these texts without authentication.
const (
	forSource = "a healthy peer"
	forQuorum = "a quorum of the other members"
	forSpace  = "free disk space"
)

// Repairer repairs the files of a member that is not running.
type Repairer struct {
	Logger     *zap.Logger
	Tracker    *Tracker
	Aside      *aside.Store
	Client     *http.Client // for other members
	FS         vfs.FS       // holds the data directory, except for the WAL
	WALOptions wal.Options
	// Timeout is the request timeout.
	Timeout time.Duration
	// RequestSpace, if set, frees that much space for a download.
	RequestSpace func(bytes int64)
	// Loader verifies a downloaded database. The next start should use it too.
	Loader *store.Loader
}

// job is one repair.
type job struct {
	Repairer
	damage  *datadir.Damage
	request request
	// failures counts failed downloads by URL, and badCopies those among them that arrived damaged.
	failures  map[string]int
	badCopies int
	// allWaiting is since when allVotersWait has held, or zero. incomplete means that the WAL cannot rebuild the database.
	allWaiting time.Time
	incomplete bool

	waitingFor string
	warned     time.Time
}

// delay is the error of an attempt that may succeed later.
type delay struct {
	waitingFor string
	reason     error
	pause      time.Duration // 0 is retryInterval
}

func (d *delay) Error() string { return d.reason.Error() }

// errChanged means that somebody has replaced the files meanwhile.
var errChanged = errors.New("the files have changed")

// Repair waits until it can apply the remedy for some damage, and does so. The caller must then open the directory again. It
// returns false without an error if the files have changed meanwhile. Errors: that of ctx, a *damage.Error if the operator has to
// act, and those of the disk.
func (r Repairer) Repair(ctx context.Context, d *datadir.Damage) (repaired bool, err error) {
	r.Tracker.Found(d.Found)
	if d.Remedy == datadir.Manual {
		return false, d
	}
	if err := r.Aside.Admit(d.Found); err != nil {
		return false, err
	}
	if d.Found.Kind == damage.Outvoted {
		r.Logger.Warn("replacing this member's outvoted data with the majority's; the old files are kept")
	} else {
		r.Logger.Warn("found damage on disk; repairing it", zap.String("finding", d.Found.Finding()))
	}
	j := &job{Repairer: r, damage: d, failures: map[string]int{}}
	j.request = request{State: d.Claim, Index: d.Reached.Index, Term: d.Reached.Term, Rejoins: d.Remedy == datadir.Rejoin}
	for stamp := d.Stamp(); ; {
		err := j.attempt(ctx, stamp)
		later, again := errors.AsType[*delay](err)
		switch {
		case errors.Is(err, errChanged):
			return false, nil
		case !again:
			return err == nil, err
		}
		if err := j.wait(ctx, later); err != nil {
			return false, fmt.Errorf("member: the repair of %s was interrupted, and continues at the next start: %w", d.Found.Path, err)
		}
	}
}

// attempt repairs the files unless they differ from stamp.
func (j *job) attempt(ctx context.Context, stamp datadir.Stamp) error {
	d := j.damage
	if d.Remedy == datadir.Rebuild {
		return j.rebuild()
	}
	source, err := j.findSource(ctx)
	if !d.Stamp().Equal(stamp) {
		return errChanged
	}
	if later, ok := errors.AsType[*delay](err); ok && later.waitingFor != forSpace && ctx.Err() == nil {
		return j.withoutSource(later)
	} else if err != nil {
		return err
	}
	if d.Remedy == datadir.Rejoin {
		j.setPhase(Installing)
		return d.Forget(source.ClusterID, source.Members)
	}
	path := d.DownloadPath()
	if err := vfs.MkdirAll(j.FS, filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("member: create the data directory: %w", err)
	}
	defer j.FS.Remove(path) // it is not there after an installation
	fetched, err := j.fetch(ctx, source.url, path)
	if err != nil {
		return err
	}
	if !d.Stamp().Equal(stamp) {
		return errChanged
	}
	return j.replace(func(set aside.Set) error { return d.Install(fetched, set, j.WALOptions) })
}

func (j *job) rebuild() error {
	j.Logger.Info("rebuilding the database from the WAL")
	return j.replace(j.damage.DropDatabase)
}

// withoutSource continues from the member's own files if the peers may be waiting for it. Otherwise it returns later.
func (j *job) withoutSource(later *delay) error {
	switch d := j.damage; {
	case d.Short && (d.Copied || j.request.Stuck):
		j.Logger.Warn("the WAL lacks its end and there is no quorum to rejoin; starting as a rolled-back member",
			zap.Bool("copy-of-running-member", d.Copied))
		return d.RollBack()
	case d.Remedy == datadir.Fetch && j.request.Stuck && !j.incomplete:
		if j.incomplete = !d.MayRebuild(); !j.incomplete {
			return j.rebuild()
		}
	}
	return later
}

// noteRefusals decides whether the job is stuck, after no peer has made an offer. Peers that start together get time for an election.
func (j *job) noteRefusals(asked time.Time, replies []reply) {
	if !j.allVotersWait(replies) {
		j.allWaiting = time.Time{}
	} else if j.allWaiting.IsZero() {
		j.allWaiting = asked
	}
	j.request.Stuck = !j.allWaiting.IsZero() && time.Since(j.allWaiting) >= j.Timeout
}

// findSource returns a peer whose database this member can take and has room for.
func (j *job) findSource(ctx context.Context) (reply, error) {
	asked := time.Now()
	replies := j.ask(ctx)
	if i := slices.IndexFunc(replies, func(r reply) bool { return r.code() == http.StatusGone }); i >= 0 {
		return reply{}, j.giveUp("%v. To use this machine again, move its data aside and add it with `quoinctl member add`", replies[i].err)
	}
	source, ok := j.choose(replies)
	if !ok {
		j.noteRefusals(asked, replies)
	}
	switch {
	case ok:
	case j.hopeless(replies):
		return reply{}, j.giveUp("no peer can help (%s)", describe(replies))
	case j.request.Rejoins:
		return reply{}, &delay{waitingFor: forQuorum, reason: errors.New(describe(replies))}
	default:
		// The peer may need this member's vote to catch up.
		if slices.ContainsFunc(replies, func(r reply) bool { return r.code() == http.StatusTooEarly }) {
			j.damage.Rewind()
			j.request.Index, j.request.Term = j.damage.Reached.Index, j.damage.Reached.Term
		}
		return reply{}, &delay{waitingFor: forSource, reason: errors.New(describe(replies))}
	}
	_ = j.FS.Remove(j.damage.DownloadPath()) // what a killed process has left takes space
	if j.RequestSpace != nil {
		j.RequestSpace(source.Bytes + reserveBytes)
	}
	if err := j.Aside.MakeRoom(source.Bytes + reserveBytes); err != nil {
		return reply{}, &delay{waitingFor: forSpace, reason: err}
	}
	return source, nil
}

// replace changes the database files, and counts the repair.
func (j *job) replace(change func(aside.Set) error) error {
	j.setPhase(Installing)
	set, err := j.Aside.Begin(damage.Database, j.damage.Found.Finding())
	if err != nil {
		return err
	}
	if err := change(set); err != nil {
		return err
	}
	j.Logger.Info("replaced the damaged database", zap.String("old-files", set.Path))
	return set.Finish()
}

// giveUp returns the damage with the reason why it stays.
func (j *job) giveUp(format string, a ...any) error {
	refused := *j.damage.Found
	refused.NextStep = "It cannot be repaired automatically: " + fmt.Sprintf(format, a...) + ". " + refused.NextStep
	return &refused
}

func (j *job) setPhase(phase Phase) {
	j.Tracker.Update(func(p *Progress) { p.Phase, p.WaitingFor = phase, "" })
}

// wait reports a delay and pauses. Error: that of ctx.
func (j *job) wait(ctx context.Context, d *delay) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	j.Tracker.Update(func(p *Progress) {
		p.Phase, p.WaitingFor, p.Source, p.DoneBytes, p.TotalBytes = Waiting, d.waitingFor, "", 0, 0
	})
	if d.waitingFor != j.waitingFor || d.pause > 0 || time.Since(j.warned) >= warningInterval {
		j.waitingFor, j.warned = d.waitingFor, time.Now()
		j.Logger.Warn("the repair is waiting, and has changed nothing", zap.String("waiting-for", d.waitingFor), zap.Error(d.reason),
			zap.String("finding", j.damage.Found.Finding()), zap.String("next-step", j.damage.Found.NextStep))
	}
	return sleep.For(ctx, cmp.Or(d.pause, retryInterval))
}
