package space

import (
	"math/rand/v2"
	"testing"
)

const (
	mib       = 1 << 20
	testQuota = 1000 * mib
)

// sized returns the situation of a leader with default settings and a quota of 1000 MiB. The arguments are in MiB.
func sized(file, used, packed, history int64) situation {
	return situation{
		quotaBytes: testQuota, fileLimitBytes: fileLimit(testQuota), defragments: true, leads: true,
		fileBytes: file * mib, usedBytes: used * mib, packedBytes: packed * mib, historyBytes: history * mib,
	}
}

type change func(*situation)

func quotaMode(s *situation)  { s.dropsHistory = true }
func follower(s *situation)   { s.leads = false }
func blocked(s *situation)    { s.blockedBytes = mib }
func oversized(s *situation)  { s.blockedBytes = 800 * mib }
func alarmed(s *situation)    { s.alarmed = true }
func pressed(s *situation)    { s.pressed = true }
func diskFull(s *situation)   { s.defragFails = true }
func futile(s *situation)     { s.repackingIsFutile = true }
func compactors(s *situation) { s.expectsCompaction = true }
func manual(s *situation)     { s.defragments, s.fileLimitBytes = false, s.quotaBytes }
func noQuota(s *situation)    { s.quotaBytes, s.fileLimitBytes = 0, 0 }

func (s situation) with(changes ...change) situation {
	for _, c := range changes {
		c(&s)
	}
	return s
}

func TestPolicy(t *testing.T) {
	const all = -1 // the history is kept
	for name, c := range map[string]struct {
		s       situation
		defrag  urgency
		keepMiB int64
		full    bool
	}{
		"a small file that is mostly free":     {sized(15, 1, 0, 0), unneeded, all, false},
		"half of the file is free":             {sized(200, 100, 0, 0), routine, all, false},
		"half is free, without a quota":        {sized(200, 100, 0, 0).with(noQuota, quotaMode), routine, all, false},
		"a third is free":                      {sized(300, 200, 0, 0), unneeded, all, false},
		"free pages near the quota":            {sized(850, 700, 0, 0), soon, all, false},
		"few free pages near the quota":        {sized(850, 800, 790, 0), unneeded, all, false},
		"partly empty pages near the quota":    {sized(780, 780, 400, 0), soon, all, false},
		"the same, but repacking was futile":   {sized(780, 780, 400, 0).with(futile), unneeded, all, false},
		"free pages at the quota":              {sized(1000, 300, 0, 0).with(blocked), urgent, all, false},
		"the same, and writes will reuse them": {sized(1000, 300, 0, 0).with(pressed), soon, all, false},
		"the file is at its limit":             {sized(1250, 300, 300, 0).with(blocked), urgent, all, false},
		"the same, and the disk is full":       {sized(1250, 300, 300, 0).with(blocked, diskFull), unneeded, all, true},
		"free pages without auto-defrag":       {sized(1000, 300, 300, 0).with(blocked, manual), unneeded, all, true},
		"full of current keys":                 {sized(1000, 1000, 960, 0).with(blocked, quotaMode, compactors), unneeded, all, true},
		"not measured yet":                     {sized(1000, 1000, 0, 0).with(blocked), unneeded, all, false},
		"full of history":                      {sized(1000, 1000, 1000, 700).with(blocked), unneeded, all, true},
		"full of history, a client compacts":   {sized(1000, 1000, 1000, 700).with(blocked, compactors), unneeded, all, false},
		"quota mode, far from the quota":       {sized(740, 740, 740, 440).with(quotaMode), unneeded, all, false},
		"quota mode, near the quota":           {sized(750, 750, 750, 450).with(quotaMode), unneeded, 300, false},
		"a follower leaves that to the leader": {sized(750, 750, 750, 450).with(quotaMode, follower), unneeded, all, false},
		"but not for long":                     {sized(800, 800, 800, 500).with(quotaMode, follower), unneeded, 300, false},
		"many current keys leave some history": {sized(850, 850, 850, 50).with(quotaMode), unneeded, all, false},
		"which is compacted in large steps":    {sized(900, 900, 900, 100).with(quotaMode), unneeded, 50, false},
		"a write waits for the compaction":     {sized(1000, 1000, 1000, 700).with(quotaMode, blocked), unneeded, 300, false},
		"a hopeless write costs no history":    {sized(500, 500, 500, 200).with(quotaMode, oversized), unneeded, all, true},
		"history keeps the alarm raised":       {sized(910, 910, 910, 50).with(quotaMode, alarmed), unneeded, 20, false},
		"reclaiming does not keep up":          {sized(1500, 1500, 0, 0).with(quotaMode, blocked), unneeded, all, true},
	} {
		keepBytes, compact := c.s.historyToKeep()
		keepMiB := (keepBytes + mib/2) / mib
		if !compact {
			keepMiB = all
		}
		if defrag, full := c.s.defragUrgency(), c.s.full(); defrag != c.defrag || keepMiB != c.keepMiB || full != c.full {
			t.Errorf("%s: urgency %d, keep %d MiB, full %v; expected %d, %d, %v", name, defrag, keepMiB, full, c.defrag, c.keepMiB, c.full)
		}
	}
}

func TestCapacity(t *testing.T) {
	rejected := func(s *situation) { s.rejectedBytes = 200 * mib }
	for name, c := range map[string]struct {
		s    situation
		want bool
	}{
		"just below the quota":           {sized(950, 950, 0, 0), false},
		"a tenth is available":           {sized(890, 890, 0, 0), true},
		"in free pages":                  {sized(1100, 300, 0, 0).with(diskFull), true},
		"but the file is at its limit":   {sized(1250, 300, 0, 0), false},
		"but free pages count":           {sized(950, 300, 0, 0).with(manual), false},
		"but not for the rejected write": {sized(800, 800, 0, 0).with(rejected), false},
		"no quota":                       {sized(5000, 5000, 0, 0).with(noQuota), true},
	} {
		if got := c.s.hasCapacity(); got != c.want {
			t.Errorf("%s: capacity is %v", name, got)
		}
	}
}

// Whatever the sizes, a waiting write ends up admitted or rejected after a few actions, and only quota mode drops history.
func TestEveryWaitEnds(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		used := 1 + r.Int64N(1400)
		packed := 1 + r.Int64N(used+used/16)
		start := sized(used+r.Int64N(600), used, packed, r.Int64N(packed))
		start.blockedBytes = 1 + r.Int64N(1<<r.IntN(31))
		for _, c := range []change{quotaMode, follower, alarmed, diskFull, futile, manual} {
			if r.IntN(3) == 0 {
				c(&start)
			}
		}
		s := start
		for step := 0; s.blocked() && !s.full(); step++ {
			keepBytes, compact := s.historyToKeep()
			switch {
			case step == 20:
				t.Fatalf("still waiting: %+v", start)
			case compact && !s.dropsHistory, compact && keepBytes >= s.historyBytes:
				t.Fatalf("wrong compaction: %+v", s)
			case compact:
				dropped := s.historyBytes - keepBytes
				s.usedBytes -= s.inPages(dropped) * r.Int64N(2) // at worst it frees no page
				s.packedBytes, s.historyBytes = s.packedBytes-dropped, keepBytes
			case s.defragUrgency() == urgent:
				s.usedBytes = s.defragmentedBytes()
				s.fileBytes = s.usedBytes
			default:
				t.Fatalf("waiting for nothing: %+v", s)
			}
		}
	}
}
