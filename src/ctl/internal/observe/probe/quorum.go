package probe

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// HealthKey is read to see whether a member can reach a quorum. It need not exist.
const HealthKey = "health"

const (
	// hedgeDelay is how long a read may take before the next member is asked too.
	hedgeDelay = 300 * time.Millisecond
	// electionWait is how long a warm round waits for a read that is expected to fail, in addition to the members' latency.
	electionWait = 600 * time.Millisecond
)

// probeQuorum sends the requests that need a quorum to the reachable members and records the results in f. It returns the
// client that served the linearizable read, or nil, and the latency of the slowest voter.
func (p *Prober) probeQuorum(f *diagnosis.Facts) (reader *client.Client, latency time.Duration) {
	var voters []*client.Client
	var statuses []*client.StatusResponse
	for _, m := range f.Members {
		if !m.Excluded() {
			statuses = append(statuses, m.Status)
		}
		if m.Status == nil || m.Listed.IsLearner || m.Excluded() { // these reject requests that need a quorum
			continue
		}
		if c, err := p.connect(p.target(m.Endpoint)); err == nil {
			voters, latency = append(voters, c), max(latency, m.Took)
		}
	}
	if len(voters) == 0 {
		f.Read = "no member that can vote is reachable"
		return nil, 0
	}
	timeout := p.timeout
	if p.warm && !hasLeaderAndQuorum(diagnosis.Judge(*f)) {
		timeout = min(timeout, electionWait+latency)
	}
	read := p.readAny(voters, timeout)
	if p.auth.name == "" && errors.Is(read.err, rpctypes.ErrUserEmpty) {
		read.err = nil // etcd 3.4 and 3.5 give anyone their status, and ask for the user only after they have reached a quorum
	}
	f.Alarms = AlarmsIn(statuses...) // unless a member lists them
	if read.err != nil {
		p.auth.check(read.err)
		f.Read = explainTransport(read.err)
		return nil, latency
	}
	p.probeDetails(f, read)
	return read.from, latency
}

// probeDetails finds the alarms, whether writes succeed, and whether a compaction would free space.
func (p *Prober) probeDetails(f *diagnosis.Facts, read readResult) {
	if p.warm && !slices.ContainsFunc(f.Members, needsDetails) {
		return
	}
	ctx, cancel := p.requestContext(p.timeout)
	defer cancel()
	if before := read.revision - 1; before > 0 {
		_, err := read.from.Get(ctx, HealthKey, client.WithRev(before), client.WithSerializable())
		f.Compacted = errors.Is(err, rpctypes.ErrCompacted)
	}
	if !p.warm || slices.ContainsFunc(f.Members, hasErrors) {
		p.probeWrites(f)
	}
}

// probeWrites lists the alarms at each voting member that seems to work. That is a write which changes nothing, and which waits for
// the member's disk. Nothing else finds a disk that has stalled in an idle cluster.
func (p *Prober) probeWrites(f *diagnosis.Facts) {
	ctx, cancel := p.requestContext(p.timeout)
	defer cancel()
	var asked []*diagnosis.Member
	lists, errs := make([]*client.AlarmResponse, len(f.Members)), make([]error, len(f.Members))
	var listing sync.WaitGroup
	report := diagnosis.Judge(*f)
	mayCommit := 0 // the voters that cannot be asked, and may work
	for i, line := range report.Members {
		if line.Status == nil && !line.Listed.IsLearner && f.SeenWorking(&line.Member) {
			mayCommit++
		}
		if line.Role != "leader" && line.Role != "follower" || line.Stalled() {
			continue
		}
		if c, err := p.connect(p.target(line.Endpoint)); err == nil {
			n := len(asked)
			asked = append(asked, &f.Members[i])
			listing.Go(func() { lists[n], errs[n] = c.AlarmList(ctx) })
		}
	}
	listing.Wait()
	errs = errs[:len(asked)]
	succeeded := slices.Index(errs, nil)
	if succeeded < 0 {
		// Members out of reach may form a quorum without these. So may those that seem down, if the read needed them.
		conclusive := mayCommit < report.Quorum && report.Working >= report.Quorum
		f.NoCommits = conclusive && !slices.ContainsFunc(errs, func(err error) bool { return !timedOut(err) })
	} else {
		f.Alarms = lists[succeeded].Alarms
	}
	for i, m := range asked {
		m.WriteTimedOut = timedOut(errs[i]) && !f.NoCommits
	}
}

// timedOut is false for a refusal, and for a write that was lost in an election.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded ||
		errors.Is(err, rpctypes.ErrTimeout) || errors.Is(err, rpctypes.ErrTimeoutDueToConnectionLost)
}

func hasLeaderAndQuorum(r diagnosis.Report) bool {
	return r.Working >= r.Quorum && slices.ContainsFunc(r.Members, func(m diagnosis.Line) bool { return m.Listed.ID == r.Leader && m.Status != nil })
}

// hasErrors reports whether there may be an alarm or a stalled disk: members include both in the errors of their status. Listing
// alarms appends to the raft log, so warm rounds do it only then.
func hasErrors(m diagnosis.Member) bool { return len(m.Status.GetErrors()) > 0 }

// needsDetails reports whether the diagnosis may give advice about alarms or space.
func needsDetails(m diagnosis.Member) bool {
	quota := m.Status.GetDbSizeQuota()
	return hasErrors(m) || quota > 0 && m.Status.DbSize > quota/2
}

type readResult struct {
	from     *client.Client
	revision int64
	err      error
}

// readAny returns the first successful linearizable read, or else the last failure. One partitioned or frozen member must not make
// the cluster look unavailable.
func (p *Prober) readAny(voters []*client.Client, timeout time.Duration) (read readResult) {
	ctx, cancel := p.requestContext(timeout)
	defer cancel()
	results := make(chan readResult, len(voters))
	for started, failed := 0, 0; failed < len(voters); {
		if started < len(voters) {
			c := voters[started]
			started++
			p.running.Go(func() { results <- readFrom(ctx, c) })
		}
		select {
		case read = <-results:
			if read.err == nil {
				return read
			}
			failed++
		case <-time.After(hedgeDelay):
		}
	}
	return read
}

func readFrom(ctx context.Context, c *client.Client) readResult {
	resp, err := c.Get(ctx, HealthKey)
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		err = nil // the member checks permissions after it has reached a quorum
	}
	return readResult{c, resp.GetHeader().GetRevision(), failureCause(c, err)}
}
