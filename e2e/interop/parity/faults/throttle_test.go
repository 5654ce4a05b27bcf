package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/cgroup"
)

var throttledRestart = &fault{
	name: "throttled-restart", length: 18 * time.Second, ttl: 60 * time.Second, restarts: true,
	need: needThrottledDisks, configure: (*run).mountThrottledDisk, inject: (*run).restartThrottled,
}

var throttledDisk = &fault{
	name: "throttled-disk", length: 14 * time.Second, ttl: 30 * time.Second, brief: true,
	need: needThrottledDisks, configure: (*run).mountSmallMachine, inject: (*run).outpaceDisk,
}

var throttledFaults = []*fault{throttledDisk, throttledRestart}

const (
	bulkKeys, bulkValueBytes = 100, 100_000
	bulkDiskBytesPerSecond   = 1_000_000
	// The victim receives missedValues at once, even on a busy machine, but its disk needs longer for them than the fault lasts.
	missedValues, restartDiskBytesPerSecond = 60, 250_000
	// With smallBudgetBytes, the bulk writer can fill the buffers early in the fault, and the disk needs many seconds to drain them.
	smallBudgetBytes = 512 << 20
)

func (r *run) mountThrottledDisk() {
	r.mountDisk()
	throttle, err := r.disk.NewThrottle(0)
	must(r.t, err)
	r.t.Cleanup(func() { must(r.t, errors.Join(throttle.Lift(), r.victim.Member.Kill(), throttle.Remove())) })
	r.throttle, r.victim.Wrapper = throttle, append(r.victim.Wrapper, throttle.Command(0)...)
}

// mountSmallMachine also gives the victim a small memory budget, which etcd ignores.
func (r *run) mountSmallMachine() {
	r.mountThrottledDisk()
	r.victim.Env = append(r.victim.Env, fmt.Sprint("ETCD_MEMORY_BUDGET_BYTES=", smallBudgetBytes))
}

func bulkPut(n int) *pb.PutRequest {
	return &pb.PutRequest{Key: fmt.Append(nil, "bulk/", n%bulkKeys), Value: make([]byte, bulkValueBytes)}
}

// throttled limits the victim's disk for the length of the fault, and calls begin at its start.
func (r *run) throttled(bytesPerSecond int64, begin func()) error {
	verify, err := r.throttle.Limit(cgroup.IOLimit{Write: cgroup.IO{Bytes: bytesPerSecond}})
	must(r.t, err)
	defer func() { must(r.t, r.throttle.Lift()) }()
	begin()
	time.Sleep(r.fault.length)
	_, err = verify()
	return err
}

// outpaceDisk writes large values through the victim, one after another. That writer is part of the fault, so its errors do not count.
func (r *run) outpaceDisk() error {
	var writer sync.WaitGroup
	ctx, stop := context.WithCancel(r.ctx)
	defer writer.Wait()
	defer stop()
	write := func() {
		for n := 0; ctx.Err() == nil; n++ {
			call, cancel := context.WithTimeout(ctx, shortTimeout)
			_, err := r.direct[0].Put(call, bulkPut(n))
			cancel()
			if err != nil {
				_ = sleep.For(ctx, 100*time.Millisecond)
			}
		}
	}
	return r.throttled(bulkDiskBytesPerSecond, func() { writer.Go(write) })
}

// restartThrottled starts the victim on a slow disk, after it has missed many MB.
func (r *run) restartThrottled() error {
	r.victim.Kill(r.t)
	for n := range missedValues {
		r.mustPut(bulkPut(n))
	}
	err := r.throttled(restartDiskBytesPerSecond, func() { must(r.t, r.victim.Launch(r.ctx)) })
	must(r.t, r.victim.WaitReady(r.ctx))
	r.awaitReady(r.victim)
	return err
}
