package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/sleep"
)

const (
	pollInterval = 500 * time.Millisecond
	// changeTimeout bounds the retries of a removal or an addition. Members reject both for 5 s after a peer has connected.
	changeTimeout = 30 * time.Second
)

// notYet is the error of an attempt that should be repeated. Its text says what it waits for.
type notYet string

func (n notYet) Error() string { return string(n) }

// errAgain makes retry check the result of a request at once.
var errAgain = errors.New("the change is not in the member list")

// retry surveys the cluster and calls attempt until that succeeds, fails permanently, or timeout has passed; 0 means no limit. An
// attempt looks at the member list first, so a request whose response was lost is not repeated.
func (r *replacer) retry(ctx context.Context, p *term.Progress, timeout time.Duration, attempt func() error) error {
	for start, again := time.Now(), false; ; {
		_, members, err := r.cluster.Survey(ctx)
		if err == nil {
			r.members = members
			err = attempt()
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case timeout > 0 && time.Since(start) > timeout:
			return err
		case err == errAgain:
			if again = !again; again {
				continue
			}
		case errors.Is(err, rpctypes.ErrUnhealthy):
			p.Waiting("the members accept this change once enough of them have been connected for 5 s")
		case errors.As(err, new(notYet)), admin.Transient(err):
			p.Waiting(err.Error())
		default:
			return err
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// sent turns the result of a request into that of an attempt. The errors in already mean that it has been done.
func sent(err error, already ...error) error {
	for _, done := range already {
		if errors.Is(err, done) {
			return errAgain
		}
	}
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		return fmt.Errorf("%w; membership changes require the root role", err)
	}
	if err == nil {
		return errAgain
	}
	return err
}

// remember records the replacement before each change. Without the record it continues only with explicit flags.
func (r *replacer) remember(p *term.Progress) {
	if err := r.journal.save(r.record); err != nil && !r.unrecorded {
		r.unrecorded = true
		p.Printf("Failed to record the progress (%v). If this is interrupted, run %s.", err, r.resumeCommand())
	}
}

func (r *replacer) remove(ctx context.Context, p *term.Progress, id uint64) error {
	planned, _ := r.members.Find(id)
	if r.leftover == nil || id != r.leftover.ID() { // the old record identifies the leftover
		r.remember(p)
	}
	err := r.retry(ctx, p, changeTimeout, func() error {
		m, found := r.members.Find(id)
		if !found {
			return nil
		}
		if replaced := r.next != nil && !r.next.Learner(); r.healthy(m) && !r.healthy(planned) && !replaced {
			r.journal.forget(r.record)
			return errors.New("it is up again; check whether it still needs to be replaced")
		}
		if err := r.checkRemoval(id); err != nil {
			return err
		}
		return sent(r.cluster.Remove(ctx, id), rpctypes.ErrMemberNotFound)
	})
	if err != nil {
		return fmt.Errorf("failed to remove %s: %w", planned.Name(), err)
	}
	return nil
}

func (r *replacer) add(ctx context.Context, p *term.Progress) error {
	r.remember(p)
	err := r.retry(ctx, p, changeTimeout, func() error {
		if r.next = first(r.members.Where(func(m admin.Member) bool { return m.Learner() && at(m, r.PeerURLs) })); r.next != nil {
			return nil
		}
		return sent(r.cluster.AddLearner(ctx, r.PeerURLs))
	})
	switch {
	case errors.Is(err, rpctypes.ErrTooManyLearners):
		err = r.tooManyLearners(r.members.Where(admin.Member.Learner))
	case err == nil:
		p.Printf("Its ID is %x.", r.next.ID())
		return nil
	}
	return fmt.Errorf("failed to add the learner: %w. To continue afterward, run %s", err, r.resumeCommand())
}

// handOver gives the operator what the new machine needs.
func (r *replacer) handOver(_ context.Context, p *term.Progress) error {
	r.remember(p)
	settings, file := r.settings(), r.options.SettingsFile
	p.Verbatim("\n" + settings + "\n")
	if file != "" {
		backup, err := writeSettings(file, settings)
		if err != nil {
			return fmt.Errorf("failed to write the settings: %w. To continue, run %s", err, r.resumeCommand())
		}
		if p.Printf("They are also in %s.", file); backup != "" {
			p.Printf("Its previous content is in %s.", backup)
		}
	}
	place := "/etc/default/quoin"
	switch config := r.configFile(); {
	case r.usesYAML():
		place = cmp.Or(config, file) + ", and name that file in ETCD_CONFIG_FILE or --config-file"
	case config != "":
		place += ". Omit --config-file, which would override them"
	}
	p.Printf("On the new machine:\n"+
		"  - Put these settings in %s.\n"+
		"  - Install any files that they name, such as certificates, and follow any comments in them.\n"+
		"  - If the data directory or a WAL directory exists, stop the member and move it aside.\n"+
		"  - Run `systemctl enable --now quoin`.", place)
	return nil
}

// await waits until the new member has applied what the leader had applied one poll earlier. The leader's own check is weaker: it
// allows a learner to lack a tenth of the whole log, and on etcd to be down.
func (r *replacer) await(ctx context.Context, p *term.Progress) error {
	p.Printf("You can interrupt this, and run the same command later to continue.")
	var goal uint64
	return r.retry(ctx, p, 0, func() error {
		if err := r.checkNext(); err != nil {
			return err
		}
		previous, applied := goal, r.next.Status.RaftAppliedIndex
		for _, m := range r.members.LeaderFirst() {
			goal = max(goal, m.Status.RaftAppliedIndex)
		}
		if applied >= goal || previous > 0 && applied >= previous {
			return nil
		}
		p.Detail("%d raft log entries behind", goal-applied)
		return notYet(r.Name + " is catching up")
	})
}

// checkNext updates the new member from the latest survey, and returns nil if it is up.
func (r *replacer) checkNext() error {
	if r.automatic() {
		if r.next = first(r.members.Where(func(m admin.Member) bool { return at(m, r.PeerURLs) })); r.next == nil {
			return notYet("the leader adds " + r.Name + " once it runs and the desired size includes it")
		}
	}
	m, found := r.members.Find(r.next.ID())
	if !found {
		return fmt.Errorf("the new member %x has been removed; run this command again to add another", r.next.ID())
	}
	switch r.next = &m; {
	case m.Up():
		return nil
	case !m.Started():
		return notYet(r.Name + " has not joined yet; if it is running, see its server log")
	}
	return notYet(fmt.Sprintf("%s has joined, but is not up at %s: %s", m.Name(), m.Endpoint, m.Problem()))
}

func (r *replacer) promote(ctx context.Context, p *term.Progress) error {
	err := r.retry(ctx, p, 0, func() error {
		if err := r.checkNext(); err != nil || !r.next.Learner() {
			return err
		}
		err := r.cluster.Promote(ctx, r.next.ID())
		if errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
			return notYet(r.Name + " is catching up")
		}
		return sent(err, rpctypes.ErrMemberNotLearner)
	})
	if err != nil {
		return fmt.Errorf("failed to promote %s: %w", r.Name, err)
	}
	return nil
}
