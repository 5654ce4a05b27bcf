package clientcheck

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// This file helps the lab to cause events, by writing a watched key again with the same value and lease.

// Watched returns requests for the keys that the application watches, or has still to watch again. If it reads only some keys of a range,
// it may not care about the others.
func (c *Checker) Watched() []*pb.RangeRequest {
	defer c.lock()()
	return gather(c, (*instance).watched)
}

func (c *instance) watched() (ranges []*pb.RangeRequest) {
	for watched, w := range c.watches {
		if w.open == 0 && w.interruption == nil || len(ranges) >= maxOpen {
			continue
		}
		parts := []keyRange{watched}
		if c.store.lastRead(watched).at == 0 && c.store.readSince(watched, 0) {
			parts = slices.DeleteFunc(slices.Collect(maps.Keys(c.store.reads)), func(read keyRange) bool { return !watched.covers(read) })
		}
		for _, keys := range parts[:min(len(parts), maxListed)] {
			ranges = append(ranges, &pb.RangeRequest{Key: []byte(max(keys.start, "\x00")), RangeEnd: []byte(max(keys.end, "\x00"))})
		}
	}
	return ranges
}

// MayRewrite reports whether the application can be expected to tolerate a new version of a key.
func (c *Checker) MayRewrite(key string) bool {
	defer c.lock()()
	compared := slices.ContainsFunc(slices.Collect(maps.Keys(c.guarded)), func(keys keyRange) bool { return keys.contains(key) })
	reliedOn := slices.ContainsFunc(c.instances, func(one *instance) bool {
		r := one.registrations[key]
		isLock := r != nil && r.lease != nil && r.lease.lock
		return isLock || one.routine.habits[activity{verb: writing, key: key}].isRegular()
	})
	return !compared && !reliedOn && len(c.guarded) < maxTracked
}

// Rewrote reports that the lab has written a key again, during or just after the latest fault.
func (c *Checker) Rewrote(key string) {
	defer c.lock()()
	c.rewritten[key] = true
	if slices.ContainsFunc(c.instances, func(one *instance) bool { return one.written[key].revision != 0 }) {
		f := c.faults[len(c.faults)-1]
		f.rewrote = append(f.rewrote, key)
	}
}

// provokedBy returns a key of the application whose rewrite it received just as it chose to stop something, or "".
func (c *instance) provokedBy(f finding) string {
	if f.fault == nil || f.chosenBy == 0 {
		return ""
	}
	for _, key := range f.fault.rewrote {
		if heard := c.written[key].heard; heard > f.fault.began && f.since-aftermath <= heard && heard <= f.chosenBy {
			return key
		}
	}
	return ""
}

// noteGuards remembers the keys whose version or revision a transaction depends on. The first comparison is often with 0.
func (c *instance) noteGuards(request proto.Message) {
	txn, _ := request.(*pb.TxnRequest)
	for _, comparison := range txn.GetCompare() {
		if (comparison.Target == pb.Compare_VERSION || comparison.Target == pb.Compare_MOD) && len(c.guarded) < maxTracked {
			c.guarded[rangeOf(comparison)] = true
		}
	}
}

// Spoiled returns a key that the application has failed to write ever since the lab's own write made its comparison fail, or "".
func (c *Checker) Spoiled() string {
	defer c.lock()()
	if !c.rewritten[c.spoiled] {
		return ""
	}
	return c.spoiled
}
