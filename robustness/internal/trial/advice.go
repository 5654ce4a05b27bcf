package trial

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/binaries"
)

// BuildTools builds quoinctl and quoinutl from the checkout, and sets their paths.
func (o *Options) BuildTools(ctx context.Context) (err error) {
	if o.Ctl, err = build.Static(ctx, build.Spec{Package: "quoin.dev/ctl/cmd/quoinctl"}); err != nil {
		return err
	}
	o.Utl, err = build.Static(ctx, build.Spec{Package: "quoin.dev/utl/cmd/quoinutl"})
	return err
}

var (
	namedSurvivor = regexp.MustCompile("`quoinutl recover --data-dir [^`]+` on (m\\d+)")
	loggedAdvice  = regexp.MustCompile(`(?m)^.*"level":"(warn|error)".*quoinutl (salvage|recover).*$`)
)

// followAdvice acts as the operator of a cluster that does not serve, and returns the verdict. before is the best salvage from before the
// members were restarted.
func (t *trial) followAdvice(ctx context.Context, before *salvage) error {
	advice := t.askForAdvice(ctx)
	if err := t.stopAll(); err != nil {
		return err
	}
	best := t.bestSalvage(ctx)
	if before.beats(best) {
		return &verdict{Discarded, fmt.Sprintf("before the restart, a salvage yielded %v; now it yields %v", before, best)}
	}
	var err error
	survivor, salvages := namedSurvivor.FindStringSubmatch(advice), strings.Contains(advice, "quoinutl salvage --data-dir")
	switch {
	case strings.Contains(advice, "recovers on its own"):
		err = errors.New("the cluster does not recover")
	case survivor != nil:
		err = t.recover(ctx, t.named(survivor[1]))
	case salvages && best != nil:
		err = t.salvage(ctx, best.member)
	case salvages: // nothing is left without the backup
		err = t.salvageWithBackup(ctx)
	case strings.Contains(advice, "quoinutl recover"):
		err = t.recover(ctx, t.members...)
	default:
		return &verdict{Unexplained, advice}
	}
	if v, ok := errors.AsType[*verdict](err); ok && v.outcome == WrongAnswer {
		return err
	} else if err != nil {
		return &verdict{BadAdvice, fmt.Sprintf("%v; the advice was: %s", err, advice)}
	}
	return &verdict{Refused, advice}
}

// askForAdvice returns the output of `quoinctl status`. If that names no command and refers to the server logs, it adds the latest advice
// of each member.
func (t *trial) askForAdvice(ctx context.Context) string {
	endpoints := "--endpoints=" + strings.Join(launch.ClientURLs(t.members), ",")
	stdout, stderr, _ := t.run(ctx, t.Ctl, endpoints, "--user="+root+":"+passwordOf(root), "status") // it fails without a quorum
	advice := stdout + stderr
	if !strings.Contains(advice, "quoinutl") && strings.Contains(advice, "server log") {
		for _, m := range t.members {
			if lines := loggedAdvice.FindAllString(m.Log(), -1); lines != nil {
				advice += " " + lines[len(lines)-1]
			}
		}
	}
	return strings.Join(strings.Fields(advice), " ")
}

// run runs a tool, and appends its output to a log beside those of the members.
func (t *trial) run(ctx context.Context, tool string, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*t.Timeout)
	defer cancel()
	var out, errOut strings.Builder
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = binaries.Env(), &out, &errOut
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("%v: %w: %s", args, err, strings.TrimSpace(errOut.String()))
	}
	t.toolLog = fmt.Appendf(t.toolLog, "$ %v\n%.5000s\n%s\n", cmd, &out, &errOut)
	return out.String(), errOut.String(), err
}

func (t *trial) named(name string) *launch.Member {
	return t.members[slices.IndexFunc(t.members, func(m *launch.Member) bool { return m.Name == name })]
}

// recover forces a new cluster on the best of some members. That may lose the latest writes, so the member is compared with the model at
// its own revision.
func (t *trial) recover(ctx context.Context, candidates ...*launch.Member) error {
	args := []string{"recover", "--yes", "--write-out=json"}
	for _, m := range candidates {
		args = append(args, "--data-dir", m.Dir)
	}
	stdout, _, err := t.run(ctx, t.Utl, args...)
	if err != nil {
		return err
	}
	var report struct {
		Survivors               []struct{ Name string } // the best one is first
		Revision, StartRevision int64
	}
	if err := json.Unmarshal([]byte(stdout), &report); err != nil {
		return err
	}
	name := report.Survivors[0].Name
	return t.continueWith(ctx, t.named(name), func(s *session, r *pb.RangeResponse) error {
		kept := r.Header.Revision - (report.StartRevision - report.Revision)
		t.remedy = fmt.Sprintf("recovered %s at revision %d of %d", name, kept, t.written.revision)
		return t.written.expectKeys(s, r, kept)
	})
}

// salvage replaces a member's directory by what is intact in it, and holds the result to its report.
func (t *trial) salvage(ctx context.Context, m *launch.Member, flags ...string) error {
	output := m.Dir + ".salvaged"
	report, err := t.runSalvage(ctx, m, append(flags, "--output-dir", output)...)
	if err != nil {
		return err
	}
	if err := errors.Join(os.Rename(m.Dir, m.Dir+".damaged"), os.Rename(output, m.Dir)); err != nil {
		return err
	}
	t.remedy = fmt.Sprint("salvaged ", report)
	err = t.continueWith(ctx, m, func(s *session, r *pb.RangeResponse) error { return t.written.expectReported(s, r, report) })
	if err != nil || !report.Lossless {
		return err
	}
	w := t.written
	return t.until(ctx, m, w.compareAnonymous, (*session).login, w.compareLeases, w.compareAuth)
}

// salvageWithBackup adds the snapshot that the trial has saved.
func (t *trial) salvageWithBackup(ctx context.Context) error {
	err := t.salvage(ctx, t.members[0], "--snapshot", t.backup)
	t.remedy += ", with the backup"
	return err
}

// continueWith starts a member as a cluster of one, checks its keys, and expects it to accept a write.
func (t *trial) continueWith(ctx context.Context, m *launch.Member, check func(*session, *pb.RangeResponse) error) error {
	t.cluster, t.exits = []*launch.Member{m}, 0
	if err := m.Launch(ctx); err != nil {
		return err
	}
	err := t.until(ctx, m, (*session).loginIfEnabled, func(s *session) error {
		r, err := pb.NewKVClient(s.conn).Range(s.ctx, &pb.RangeRequest{Key: everything, RangeEnd: everything})
		if err != nil {
			return err
		}
		return check(s, r)
	})
	if err != nil {
		return err
	}
	return t.until(ctx, m, (*session).loginIfEnabled, func(s *session) error {
		return errorOf(pb.NewKVClient(s.conn).Put(s.ctx, &pb.PutRequest{Key: []byte("recovered")}))
	})
}
