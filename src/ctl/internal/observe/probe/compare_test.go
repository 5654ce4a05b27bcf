package probe

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

type (
	request  = *pb.HashKVRequest
	response = *pb.HashKVResponse
)

func wrongHash(_ context.Context, _ request, r response) error { r.Hash++; return nil }

func rejoining(s *pb.StatusResponse) {
	s.Header.Revision, s.Errors = 1, []string{"etcdserver: this member lost its data and does not vote until it has caught up: wait"}
}

// underLoad makes every status see more writes. Its revision is offset, and up to 3 ahead of or behind its applied index.
func underLoad(c *cluster, offset int64) {
	var writes atomic.Int64
	for i, m := range c.members {
		m.onStatus = func(s *pb.StatusResponse) {
			n := 100 + writes.Add(3)
			s.RaftIndex, s.RaftAppliedIndex, s.Header.Revision = uint64(n), uint64(n-3*int64(i%2)), n-3*int64(1-i%2)
			if i == 2 {
				s.Header.Revision += offset
			}
		}
	}
}

func allEndpoints(c *cluster) (urls []string) {
	for _, m := range c.listed {
		urls = append(urls, m.ClientURLs...)
	}
	return urls
}

func TestFirstRound(t *testing.T) {
	for name, test := range map[string]struct {
		prepare    func(*cluster, *client.Config)
		forceHash  bool
		verdict    diagnosis.Verdict
		comparison diagnosis.Comparison
		text       string
	}{
		"equal":      {prepare: func(*cluster, *client.Config) {}, comparison: diagnosis.Equal},
		"write load": {prepare: func(c *cluster, _ *client.Config) { underLoad(c, 0) }, comparison: diagnosis.Equal},
		"lagging member": {comparison: diagnosis.Equal, prepare: func(c *cluster, _ *client.Config) {
			c.members[1].onStatus = func(s *pb.StatusResponse) { s.Header.Revision, s.RaftIndex, s.RaftAppliedIndex = 5, 15, 15 }
		}},
		"other revision": {
			verdict: diagnosis.Unavailable, comparison: diagnosis.Different, text: "at raft index 20, 1, 3: revision 10; 2: revision 11",
			prepare: func(c *cluster, _ *client.Config) {
				c.members[1].onStatus = func(s *pb.StatusResponse) { s.Header.Revision++ }
			},
		},
		"bumped revision under load": {
			verdict: diagnosis.Unavailable, comparison: diagnosis.Different, text: "at raft index",
			prepare: func(c *cluster, _ *client.Config) { underLoad(c, 1000) },
		},
		"other hash": {
			verdict: diagnosis.Unavailable, comparison: diagnosis.Different, text: "at revision 10, 1, 3: hash 1; 2: hash 2",
			prepare: func(c *cluster, _ *client.Config) { c.members[1].onHash = wrongHash },
		},
		"other hash during a compaction": {comparison: diagnosis.Equal, prepare: func(c *cluster, _ *client.Config) {
			var calls atomic.Uint32
			c.members[1].onHash = func(_ context.Context, _ request, r response) error {
				if calls.Add(1) == 1 {
					r.Hash++
				}
				return nil
			}
		}},
		"compacted at the current revision": {comparison: diagnosis.Equal, prepare: func(c *cluster, _ *client.Config) {
			c.members[1].onHash = func(_ context.Context, r request, _ response) error {
				if r.Revision != 0 {
					return rpctypes.ErrGRPCCompacted
				}
				return nil
			}
		}},
		"other compact revision": {comparison: diagnosis.Incomplete, text: "compacted at 4", prepare: func(c *cluster, _ *client.Config) {
			c.members[1].onHash = func(_ context.Context, _ request, r response) error { r.Hash, r.CompactRevision = 2, 4; return nil }
		}},
		"no permission": {comparison: diagnosis.Incomplete, text: "permission denied", prepare: func(c *cluster, _ *client.Config) {
			for _, m := range c.members {
				m.onHash = func(context.Context, request, response) error { return rpctypes.ErrGRPCPermissionDenied }
			}
		}},
		"large database": {comparison: diagnosis.Incomplete, text: "--force-hash", prepare: func(c *cluster, _ *client.Config) {
			c.members[1].onStatus, c.members[1].onHash = func(s *pb.StatusResponse) { s.DbSizeInUse = MaxHashBytes + 1 }, wrongHash
		}},
		"large database, forced": {
			forceHash: true, verdict: diagnosis.Unavailable, comparison: diagnosis.Different,
			prepare: func(c *cluster, _ *client.Config) {
				c.members[1].onStatus, c.members[1].onHash = func(s *pb.StatusResponse) { s.DbSizeInUse = MaxHashBytes + 1 }, wrongHash
			},
		},

		"another cluster with the same member ID": {
			verdict: diagnosis.AtRisk, comparison: diagnosis.Incomplete, text: "2 is unreachable: another cluster (ID 7, member 2) responds at its address",
			prepare: func(c *cluster, _ *client.Config) { c.members[1].clusterID.Store(7) },
		},
		"another cluster at a given endpoint": {
			verdict: diagnosis.AtRisk, comparison: diagnosis.Incomplete, text: "1 is unreachable: another cluster (ID 7",
			prepare: func(c *cluster, cfg *client.Config) { c.members[0].clusterID.Store(7); cfg.Endpoints = allEndpoints(c) },
		},
		"another member": {
			verdict: diagnosis.AtRisk, comparison: diagnosis.Incomplete, text: "2 is unreachable: another member (ID 9) responds",
			prepare: func(c *cluster, _ *client.Config) { c.members[1].id = 9 },
		},
		"swapped addresses": {
			verdict: diagnosis.Degraded, comparison: diagnosis.Equal, text: "the address of 1",
			prepare: func(c *cluster, cfg *client.Config) {
				c.members[0].id, c.members[1].id, cfg.Endpoints = 2, 1, allEndpoints(c)
			},
		},
		"removed member at a given endpoint": {
			verdict: diagnosis.Degraded, comparison: diagnosis.Equal, text: "is not in the member list",
			prepare: func(c *cluster, cfg *client.Config) { cfg.Endpoints, c.listed = allEndpoints(c), c.listed[1:] },
		},
		"forced member beside its old peers": {
			verdict: diagnosis.AtRisk, comparison: diagnosis.Equal, text: "two clusters may accept writes",
			prepare: func(c *cluster, cfg *client.Config) {
				cfg.Endpoints, c.members[0].ownList = allEndpoints(c), c.listed[:1]
				c.members[0].onStatus = func(s *pb.StatusResponse) { s.Leader, s.RaftAppliedIndex = 1, 19 }
			},
		},
		"emptied member with the initial list and no users": {
			verdict: diagnosis.AtRisk, comparison: diagnosis.Incomplete, text: "1 reports: etcdserver: this member lost its data",
			prepare: func(c *cluster, cfg *client.Config) {
				m := c.members[0]
				m.onStatus, m.onHash, m.noAuth, cfg.Endpoints = rejoining, wrongHash, true, allEndpoints(c)[:2]
				m.ownList = []*pb.Member{{ID: 1, Name: "1"}, {ID: 2, Name: "2"}, {ID: 3, Name: "3"}}
			},
		},
		"rolled-back member with an old list": {
			verdict: diagnosis.AtRisk, comparison: diagnosis.Incomplete,
			prepare: func(c *cluster, _ *client.Config) {
				c.members[0].onStatus, c.members[0].ownList = rejoining, c.listed[:2]
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, cfg := startCluster(t)
			cfg.Context = t.Context()
			test.prepare(c, &cfg)
			p := New(cfg, time.Minute)
			defer p.Close()
			p.ForceHash = test.forceHash
			r := diagnosis.Judge(expect(t, p, test.verdict))
			text := strings.Join(slices.Concat(r.Reasons, r.Notes), "\n")
			if r.Comparison != test.comparison || !strings.Contains(text, test.text) || len(r.Members) != len(c.listed) {
				t.Errorf("%d members, comparison %s:\n%s", len(r.Members), r.Comparison, text)
			}
		})
	}
}

func TestWarmRoundsHashRarelyAndInTheBackground(t *testing.T) {
	c, cfg := startCluster(t)
	var damaged atomic.Bool
	release := make(chan struct{})
	c.members[1].onHash = func(_ context.Context, _ request, r response) error {
		if damaged.Load() {
			<-release
			r.Hash++
		}
		return nil
	}
	p := newProber(t, cfg)
	p.ForceHash = true // no time limit
	damaged.Store(true)
	expect(t, p, diagnosis.Healthy)
	if n := c.hashes.Load(); n != 3 {
		t.Errorf("%d hashes, want one for each member", n)
	}
	p.hashes.started = time.Now().Add(-hashInterval)
	expect(t, p, diagnosis.Healthy) // does not wait for the hash
	close(release)
	p.running.Wait()
	expect(t, p, diagnosis.Unavailable)
	expect(t, p, diagnosis.Unavailable)

	damaged.Store(false)
	p.hashes.started = time.Now().Add(-rehashInterval)
	if _, err := p.Facts(); err != nil {
		t.Fatal(err)
	}
	p.running.Wait()
	expect(t, p, diagnosis.Healthy)
}
