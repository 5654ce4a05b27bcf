package faults

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"quoin.dev/pkg/sleep"
	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

const (
	writeInterval = 400 * time.Millisecond
	// A call with quickTimeout is soon repeated after an election. One with patientTimeout also succeeds on an overloaded member.
	quickTimeout, patientTimeout = time.Second, 10 * time.Second
)

// onHealthy makes a call on one of the victim's peers, and on the other one if that fails.
func (r *run) onHealthy(timeout time.Duration, call func(context.Context, pb.KVClient) error) (err error) {
	for _, kv := range r.direct[1:] {
		ctx, cancel := context.WithTimeout(r.ctx, timeout)
		err = call(ctx, kv)
		cancel()
		if err == nil {
			break
		}
	}
	return err
}

func (r *run) put(timeout time.Duration, request *pb.PutRequest) error {
	return r.onHealthy(timeout, func(ctx context.Context, kv pb.KVClient) error {
		_, err := kv.Put(ctx, request)
		return err
	})
}

func (r *run) mustPut(request *pb.PutRequest) {
	timeout := quickTimeout
	testkit.WaitNoError(r.t, "write "+string(request.Key), func() error {
		defer func() { timeout = min(2*timeout, patientTimeout) }()
		return r.put(timeout, request)
	})
}

// keepBusy writes the busy key until ctx is done, so that the cluster moves on whatever happens to the clients. It returns the longest
// time in which neither of the victim's peers has completed a write.
func (r *run) keepBusy(ctx context.Context) (outage time.Duration) {
	for written := time.Now(); ctx.Err() == nil; _ = sleep.For(ctx, writeInterval) {
		err := r.put(quickTimeout, &pb.PutRequest{Key: []byte(workload.BusyKey)})
		outage = max(outage, time.Since(written))
		if err == nil {
			written = time.Now()
		}
	}
	return outage
}

func (r *run) lastVersion() (version int64) {
	testkit.WaitNoError(r.t, "read the busy key", func() error {
		return r.onHealthy(patientTimeout, func(ctx context.Context, kv pb.KVClient) error {
			response, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(workload.BusyKey)})
			for _, found := range response.GetKvs() {
				version = found.Version
			}
			return err
		})
	})
	return version
}

func revision(ctx context.Context, kv pb.KVClient) (int64, error) {
	response, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(workload.BusyKey), Serializable: true})
	return response.GetHeader().GetRevision(), err
}

// compactDuringFault compacts up to a revision, or with 0 up to the current one. Without a quorum, that succeeds when the fault ends.
func (r *run) compactDuringFault(ctx context.Context, target int64) (err error) {
	delay := writeInterval // The fault has begun, and no client has reacted to it yet.
	// The clients of a killed member react at once. If it was the leader, their logins and an early compaction both wait for the
	// election, and chance would decide whether their watches resume in time.
	if target == 0 || r.fault == rejoining || r.fault == throttledRestart {
		delay = min(r.fault.length/2, 4*time.Second) // The victim's peers have replaced it as leader, and have moved on.
	}
	if target == 0 && r.fault == rollingRestart { // etcd's stop takes seconds, and its watches continue meanwhile.
		select {
		case <-r.victimStopped:
		case <-ctx.Done():
		}
	}
	_ = sleep.For(ctx, delay)
	for {
		err = r.onHealthy(quickTimeout, func(ctx context.Context, kv pb.KVClient) (err error) {
			if target == 0 {
				if target, err = revision(ctx, kv); err != nil {
					return err
				}
			}
			if _, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: target}); errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
				return nil // by an earlier attempt
			}
			return err
		})
		if err == nil || sleep.For(ctx, writeInterval) != nil {
			return err
		}
	}
}
