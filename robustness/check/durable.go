package check

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check/eventlog"
	"quoin.dev/quoin/robustness/check/waldir"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// durable checks that every acknowledged write survived, both in the event log and in the members' WALs.
func durable(ctx context.Context, e *evidence, v *verdictBuilder) {
	writes := 0
	for i := range e.Operations {
		op := &e.Operations[i]
		changed, certain := eventlog.Changed(op.Response)
		if op.Outcome != history.OK || !changed || !certain {
			continue
		}
		writes++
		e.checkNotRolledBack(i, op, v)
	}
	if writes == 0 {
		return
	}
	v.Judged = fmt.Sprintf("%d acknowledged writes", writes)
	e.checkWALs(ctx, v)
}

// checkNotRolledBack checks that no member's final revision is below that of an acknowledged write, and that the event log, if it has the
// revision, attributes it to that write.
func (e *evidence) checkNotRolledBack(i int, op *history.Operation, v *verdictBuilder) {
	revision := eventlog.RevisionOf(op.Response)
	lost := func(format string, args ...any) {
		v.report(history.Finding{At: op.Return, Operations: []int{i}, Text: fmt.Sprintf("expected %s, acknowledged at revision %d at %s, %s, to be durable; ", words.Request(op.Request),
			revision, at(op.Return), e.since(op.Return)) + fmt.Sprintf(format, args...) + "; " + e.describeOp(i)})
	}
	if owner := e.owners.Of(revision); owner.Operation != i && e.log.Change(revision) != nil {
		lost("found that revision %d belongs to %s", revision, e.describeOp(owner.Operation))
		return
	}
	for _, end := range e.Ends {
		if end.Error == "" && end.Revision > 0 && end.Revision < revision {
			lost("found that %s ends at revision %d", end.Member, end.Revision)
			return
		}
	}
}

// checkWALs checks that every acknowledged write is in the WALs of a majority of the voting members.
func (e *evidence) checkWALs(ctx context.Context, v *verdictBuilder) {
	var logs []*waldir.Log
	for _, end := range e.Ends {
		if end.DataDir == "" || e.options.Dir == "" || ctx.Err() != nil {
			continue
		}
		l, err := waldir.Read(filepath.Join(e.options.Dir, end.DataDir))
		if err != nil {
			v.report(history.Finding{At: e.Duration, Text: fmt.Sprintf("expected the WAL of %s to be readable, found: %v", end.Member, err)})
			continue
		}
		l.Member = end.Member
		logs = append(logs, l)
	}
	if len(logs) == 0 {
		v.Judged += "; no data directories were kept"
		return
	}
	voters := waldir.Voters(logs)
	if len(voters) == 0 {
		voters = logs
	}
	covered := 0
	count := waldir.Index(voters)
	retainedSince := e.retainedSince(count)
	var retained, earlier []int
	for i := range e.Operations {
		switch op := &e.Operations[i]; {
		case op.Outcome != history.OK || !mustBeInWAL(op):
		case op.Call > retainedSince:
			retained = append(retained, i)
		default:
			earlier = append(earlier, i)
		}
	}
	// In this order, a purged request cannot take the entry of an equal, later one.
	for _, i := range append(retained, earlier...) {
		op := &e.Operations[i]
		if slices.ContainsFunc(e.Faults, func(f history.Fault) bool { return f.Loss != nil && f.Loss.FromBackup && op.Call < f.Loss.At }) {
			covered++
			continue
		}
		holders, maybePurged := count.Take(op.Request)
		if 2*len(holders) > len(voters) {
			continue
		}
		if maybePurged && op.Call <= retainedSince {
			covered++
			continue
		}
		v.report(history.Finding{At: op.Return, Operations: []int{i}, Text: fmt.Sprintf("expected %s, acknowledged at %s, %s, in the WALs of a majority of %d voting members; found it in those of %s; %s",
			words.Request(op.Request), at(op.Return), e.since(op.Return), len(voters), names(holders), e.describeOp(i))})
	}
	v.Judged += fmt.Sprintf(", compared with the WALs of %d voting members", len(voters))
	if covered > 0 {
		v.Judged += fmt.Sprintf("; %d may have been truncated from the WALs after a snapshot", covered)
	}
}

// retainedSince returns a time after which no request can have been purged from a WAL: the first acknowledgement of a put that all WALs
// retain. A put that was sent more than once does not identify its entry.
func (e *evidence) retainedSince(count *waldir.Count) time.Duration {
	puts := map[[2]string][]*history.Operation{}
	for i := range e.Operations {
		if put, ok := e.Operations[i].Request.(*pb.PutRequest); ok {
			pair := [2]string{string(put.Key), string(put.Value)}
			puts[pair] = append(puts[pair], &e.Operations[i])
		}
	}
	since := time.Duration(math.MaxInt64)
	for _, ops := range puts {
		if op := ops[0]; len(ops) == 1 && op.Outcome == history.OK && op.Return < since && count.Retained(op.Request) {
			since = op.Return
		}
	}
	return since
}

// mustBeInWAL reports whether an acknowledged request must appear unmodified in a WAL entry.
func mustBeInWAL(op *history.Operation) bool {
	switch r := op.Request.(type) {
	case *pb.PutRequest, *pb.LeaseRevokeRequest:
		return true
	case *pb.LeaseGrantRequest:
		return r.ID != 0
	case *pb.DeleteRangeRequest, *pb.TxnRequest:
		changed, _ := eventlog.Changed(op.Response)
		return changed
	}
	return false
}

func names(members []string) string {
	if len(members) == 0 {
		return "none"
	}
	slices.Sort(members)
	return strings.Join(members, ", ")
}
