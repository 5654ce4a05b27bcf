package faults

import (
	"errors"
	"sync/atomic"
	"time"

	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/cgroup"
)

// ailingTime leaves several seconds after a handover.
const ailingTime = 14 * time.Second

// ailments are the faults with which a leader keeps its quorum.
var ailments = []*fault{
	{name: "loss-2", length: ailingTime, ttl: 30 * time.Second, brief: true, inject: losePackets(2)},
	{name: "loss-10", length: ailingTime, ttl: 30 * time.Second, brief: true, inject: losePackets(10)},
	{
		name: "starved", length: ailingTime, ttl: 30 * time.Second, brief: true,
		need: needCPUQuotas, configure: (*run).confineCPU, inject: (*run).starve,
	},
	{name: "pauses", length: ailingTime, ttl: 30 * time.Second, brief: true, inject: (*run).stutter},
	{name: "broken-link", length: ailingTime, ttl: 30 * time.Second, partition: true, inject: (*run).breakLink},
}

func losePackets(percent int) func(*run) error {
	return func(r *run) error {
		lift := r.network.Lose(r.victim, percent)
		time.Sleep(r.fault.length)
		if lift() == 0 {
			return errors.New("no packet was lost")
		}
		return nil
	}
}

func (r *run) confineCPU() {
	group, err := cgroup.NewForCPU(0)
	must(r.t, err)
	r.t.Cleanup(func() { must(r.t, errors.Join(r.victim.Member.Kill(), group.Remove())) })
	r.cpu, r.victim.Wrapper = group, append(r.victim.Wrapper, group.Command(0)...)
}

func (r *run) starve() error {
	end, err := r.cpu.Starve(10)
	must(r.t, err)
	time.Sleep(r.fault.length)
	_, err = end()
	return err
}

func (r *run) stutter() error {
	end := r.victim.Stutter(500 * time.Millisecond)
	time.Sleep(r.fault.length)
	return end()
}

// breakLink separates the leader from a follower: the victim, or else the one at the clients' second endpoint.
func (r *run) breakLink() error {
	var blocked atomic.Bool
	peer := r.leader()
	if peer == r.victim {
		peer = r.members[1]
	}
	link := lab.Partition(func(from, to *lab.Member) bool {
		crosses := from == r.victim && to == peer || from == peer && to == r.victim
		if crosses {
			blocked.Store(true)
		}
		return crosses
	})
	r.network.Resets.Store(r.links == "reset")
	r.network.Blocked.Store(&link)
	time.Sleep(r.fault.length)
	r.network.Blocked.Store(nil)
	if !blocked.Load() {
		return errors.New("no traffic was blocked")
	}
	return nil
}
