package probe

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// The metrics that stand in for a member's report of its peer connections.
const (
	serverID    = "etcd_server_id"
	knownPeers  = "etcd_network_known_peers"
	activePeers = "etcd_network_active_peers"
)

// leaderlessWait bounds each request about a member that cannot log the user in. It may first wait for an election timeout.
const leaderlessWait = 3 * time.Second

// explainFailedRound returns the facts of a round in which no endpoint returned the member list. If the endpoints that respond have
// no leader, that is the cause, and not the missing or expired token.
func (p *Prober) explainFailedRound(answers []probeResult) (diagnosis.Facts, error) {
	var f diagnosis.Facts
	var responding []string
	for _, ans := range answers {
		switch {
		case errors.Is(ans.err, rpctypes.ErrAuthFailed), ans.status != nil, isDelayed(ans.err):
			return explainNoMemberList(answers)
		case errors.As(ans.err, new(*client.UnreachableError)):
			f.Silent = append(f.Silent, ans.endpoint+" ("+explainTransport(ans.err)+")")
		default: // even a timeout: a member waits for a quorum before it rejects a token
			responding = append(responding, ans.endpoint)
		}
	}
	members, errs := make([]diagnosis.Member, len(responding)), make([]error, len(responding))
	var asking sync.WaitGroup
	for i, endpoint := range responding {
		c, err := p.connect(p.target(endpoint))
		if errs[i] = err; err == nil {
			asking.Go(func() { members[i], errs[i] = p.observeLeaderless(c, endpoint) })
		}
	}
	asking.Wait()
	for i, err := range errs {
		switch {
		case errors.Is(err, rpctypes.ErrNoLeader):
			f.Leaderless = append(f.Leaderless, members[i])
		case err == nil, isRejection(err): // it has a leader
			return explainNoMemberList(answers)
		default:
			f.Silent = append(f.Silent, responding[i]+" ("+explainTransport(err)+")")
		}
	}
	if len(f.Leaderless) == 0 {
		return explainNoMemberList(answers)
	}
	f.Read = f.Leaderless[0].Endpoint + " has no leader, and logging in needs one; run `quoinctl status`"
	return f, nil
}

// observeLeaderless sends a request that needs a leader. Members check that before the credentials. If it fails with ErrNoLeader,
// it also returns what the member reports to any client.
func (p *Prober) observeLeaderless(c *client.Client, endpoint string) (diagnosis.Member, error) {
	timeout := min(p.timeout, leaderlessWait)
	ctx, cancel := context.WithTimeout(p.cfg.Context, timeout)
	defer cancel()
	_, report, err := statusWithDetails(client.WithRequireLeader(ctx), c)
	if !errors.Is(err, rpctypes.ErrNoLeader) {
		return diagnosis.Member{}, err
	}
	samples, _ := p.fetchMetrics(endpoint, timeout, serverID, knownPeers, activePeers, certificateExpiry) // the verdict stands without them
	if report.member == 0 {
		report = linksFromMetrics(samples)
	}
	return diagnosis.Member{
		Listed: &pb.Member{ID: report.member}, Endpoint: endpoint, Setup: report.setup,
		Network: &diagnosis.Network{Links: report.links, Expired: expiredInMetrics(samples, time.Now())},
	}, err
}

func linksFromMetrics(samples []Sample) (report details) {
	id := func(s Sample, label string) uint64 {
		n, _ := strconv.ParseUint(s.Labels[label], 16, 64) // 0 is no member
		return n
	}
	for _, s := range samples {
		if s.Name == serverID {
			report.member = id(s, "server_id")
		}
	}
	for _, s := range samples {
		if peer := id(s, "Remote"); s.Name == knownPeers && s.Value > 0 && report.member != 0 && peer != 0 && peer != report.member {
			report.links = append(report.links, diagnosis.Link{Peer: peer, Connected: slices.ContainsFunc(samples, func(s Sample) bool {
				return s.Name == activePeers && s.Value > 0 && id(s, "Remote") == peer
			})})
		}
	}
	return report
}
