package watches

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
)

// A member that is partitioned from its peers, or paused, keeps its watch streams open and sends no events. Clients of the proxy cannot
// switch members, so the proxy does it for them.
//
// It works in rounds of about a second. Each round probes one member for its revision, and collects the revisions in the headers that the
// feeds have received. A member that seems to be behind may just have had no events, so one of its feeds requests progress. If its revision
// still does not advance, its streams are canceled and the feeds resume wherever the balancer sends them. A round thus costs the cluster one
// probe and a progress request for each member, however many feeds there are. When no member is ahead, as without a quorum, feeds stay.
//
// Timeouts are counted in rounds, so that a proxy that was suspended itself does not blame the members.
const (
	// stallRounds is how long a member may be behind without advancing.
	stallRounds = 3
	// createRounds is how long a member may take to create a watch while probes are answered.
	createRounds = 2
	// headRounds is how long a revision counts as that of the cluster. It has to expire, because a restore makes revisions go back.
	headRounds = 10
	// maxSkips bounds how often in a row a feed rejects a member that is behind. There may be no other.
	maxSkips = 8
)

// probeKey identifies the probes in the audit log of a member.
const probeKey = "quoin-proxy-revision-probe"

var errBehind = errors.New("the member is behind the cluster")

// stallDetector decides which members have stalled.
type stallDetector struct {
	heads  [headRounds]int64 // the highest revision of each recent round, newest first
	behind map[uint64]lag    // by member id
}

// lag is the revision of a member that is behind, and for how many rounds it has not advanced.
type lag struct {
	revision int64
	rounds   int
}

// head returns the highest revision that was reported lately.
func (d *stallDetector) head() int64 { return slices.Max(d.heads[:]) }

// observe takes the revisions of one round, by member id.
func (d *stallDetector) observe(revisions map[uint64]int64) {
	copy(d.heads[1:], d.heads[:])
	d.heads[0] = 0
	for _, revision := range revisions {
		d.heads[0] = max(d.heads[0], revision)
	}
	behind := map[uint64]lag{}
	for member, revision := range revisions {
		switch before, ok := d.behind[member]; {
		case revision >= d.head():
		case ok && revision <= before.revision:
			behind[member] = lag{before.revision, before.rounds + 1}
		default:
			behind[member] = lag{revision: revision}
		}
	}
	d.behind = behind
}

// runFailover moves feeds away from stalled members until the server is closed.
func (s *Server) runFailover() {
	var d stallDetector
	// The jitter keeps the probes from falling into step with the balancer's round robin and always reaching the same member.
	for sleep(s.ctx, s.timing.round*3/4+rand.N(s.timing.round/2), nil) == nil {
		s.minRevision.Store(d.head())
		revisions, idle := s.survey()
		d.observe(revisions)
		for member, l := range d.behind {
			switch streams := idle[member]; {
			case len(streams) == 0:
			case l.rounds < stallRounds:
				streams[rand.N(len(streams))].feed.requestProgress(nil)
			default:
				s.Logger.Warn("member is stalled behind the cluster; moving its watches to another member",
					zap.String("member-id", strconv.FormatUint(member, 16)), zap.Int64("revision", l.revision),
					zap.Int64("cluster-revision", d.head()), zap.Int("watches", len(streams)))
				for _, u := range streams {
					u.cancel()
				}
			}
		}
	}
}

// survey returns the revision of each member that is in use, and the streams that wait for its events. It cancels streams whose watch is
// not created in time; their member is unknown.
func (s *Server) survey() (revisions map[uint64]int64, idle map[uint64][]*memberStream) {
	if s.open.Load() == 0 {
		return nil, nil
	}
	revisions, idle = map[uint64]int64{}, map[uint64][]*memberStream{}
	probed := s.probeRevision()
	if probed != nil {
		revisions[probed.MemberId] = probed.Revision
	}
	for _, f := range s.all() {
		f.mu.Lock()
		switch u := f.progress.upstream; {
		case u == nil || f.paused():
		case u.header != nil:
			member := u.header.MemberId
			revisions[member] = max(revisions[member], u.header.Revision)
			// A member that reads history for a watch does not answer its progress requests.
			if catchingUp := f.catchUp && !f.caughtUp && f.seen < u.header.Revision; !catchingUp && !u.hadEvents {
				idle[member] = append(idle[member], u)
			}
			u.hadEvents = false
		case probed != nil:
			if u.unanswered++; u.unanswered >= createRounds {
				u.cancel()
			}
		}
		f.mu.Unlock()
	}
	return revisions, idle
}

// probeRevision returns a header of any one member, or nil if it does not answer. It requests a watch with a negative start revision: the
// refusal carries a header and needs no credentials. The proxy has none, and the tokens of its watchers may have expired.
func (s *Server) probeRevision() *pb.ResponseHeader {
	ctx, cancel := context.WithTimeout(s.ctx, s.timing.check)
	defer cancel()
	c, _ := s.probe(ctx, checkKey{source: source{key: probeKey}, start: -1}) // the next round tries again
	return c.header
}

// skipIfBehind returns errBehind if the member that has just created the watch lacks a revision that another one had a round ago.
func (f *feed) skipIfBehind(h *pb.ResponseHeader) error {
	if h.GetRevision() < f.server.minRevision.Load() && f.skips < maxSkips {
		f.skips++
		return errBehind
	}
	f.skips = 0
	return nil
}
