package command

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/diagnosis"
)

func (a *app) clusterStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "status",
		GroupID: groupMaintenance,
		Short:   "Tells whether the cluster is healthy, and how many members may fail",
		Long: "Asks all members, those of --endpoints and those that these know, and begins with a verdict:\n\n" +
			"  healthy      everything is as it should be\n" +
			"  degraded     all requests are served, and something needs care\n" +
			"  at risk      all requests are served until the next member fails\n" +
			"  unavailable  changes are refused, or nothing is served\n\n" +
			"Then come the reasons, and a line for each member; lag is how many entries of the log it is behind the leader, latency\n" +
			"how long it took to answer. A member that is down does not delay the others: each has --command-timeout to answer.\n" +
			"The exit code is 0 if the cluster is healthy, 1 if it is degraded or at risk, 2 if it is unavailable or not to be\n" +
			"judged.",
		Example: examples(a.Name,
			"status",
			"status --endpoints=10.0.0.1:2379 --command-timeout=1s",
			"status --write-out=yaml"),
		RunE: func(cmd *cobra.Command, args []string) error {
			verdict, err := a.clusterStatus(cmd, args)
			if err != nil {
				return withCode(exitTrouble, err)
			}
			switch verdict {
			case diagnosis.Healthy:
				return nil
			case diagnosis.Unavailable:
				return exit(exitTrouble, nil)
			default:
				return exit(failure, nil)
			}
		},
	}
}

func (a *app) clusterStatus(cmd *cobra.Command, args []string) (diagnosis.Verdict, error) {
	if len(args) > 0 {
		return 0, errors.New("status takes no arguments; --endpoints says where to begin")
	}
	out, err := a.setup(cmd, false)
	if err != nil {
		return 0, err
	}
	cfg, err := a.clientConfig()
	if err != nil {
		return 0, err
	}
	// Fail fast on unreachable endpoints instead of retrying until the timeout.
	cfg.MaxUnaryRetries = 1
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithDefaultCallOptions(grpc.WaitForReady(false)))
	p := &prober{app: a, cfg: cfg}
	facts, err := p.facts()
	if err != nil {
		return 0, err
	}
	report := diagnosis.Judge(facts)
	return report.Verdict, outputError(out.Report(report))
}

// prober queries the members of a cluster for the status command.
type prober struct {
	app *app
	cfg client.Config
}

// probeResult holds the responses or the error of one endpoint.
type probeResult struct {
	endpoint string
	status   *client.StatusResponse
	took     time.Duration
	list     *client.MemberListResponse // nil if the endpoint returned no member list
	err      error
	login    bool // err comes from an Authenticate request
}

// facts probes the configured endpoints first, then the members that those endpoints did not cover.
func (p *prober) facts() (f diagnosis.Facts, err error) {
	if p.cfg.Username != "" {
		if refusals := p.login(); len(refusals) > 0 {
			return explainNoMemberList(refusals)
		}
	}
	answers := p.probeAll(p.cfg.Endpoints)
	list, err := newestList(answers)
	if err != nil {
		return f, err
	}
	if list == nil {
		return explainNoMemberList(answers)
	}
	var unasked []string
	for _, m := range list.Members {
		if resultFor(answers, m) == nil {
			unasked = append(unasked, m.ClientURLs...)
		}
	}
	answers = append(answers, p.probeAll(unasked)...)
	var reached []string
	for _, m := range list.Members {
		found := diagnosis.Member{Listed: m, Endpoint: strings.Join(m.ClientURLs, ","), Trouble: "it has told no address"}
		if ans := resultFor(answers, m); ans != nil {
			found.Endpoint, found.Status, found.Took = ans.endpoint, ans.status, ans.took
			if ans.status != nil && !m.IsLearner { // a learner rejects requests that need a quorum
				reached = append(reached, ans.endpoint)
			}
			if ans.status == nil {
				found.Trouble = explainTransport(ans.err)
			}
		}
		f.Members = append(f.Members, found)
	}
	f.Silent = unreachableNonMembers(answers[:len(p.cfg.Endpoints)], f.Members)
	slices.SortStableFunc(f.Members, func(a, b diagnosis.Member) int { return strings.Compare(a.Listed.Name, b.Listed.Name) })
	p.probeQuorum(reached, &f)
	return f, nil
}

// login fetches one token to use with all members, because learners issue no tokens and password checks are slow. If no endpoint
// issues a token, it returns the error of each endpoint that it tried.
func (p *prober) login() (refusals []probeResult) {
	name, password := p.cfg.Username, p.cfg.Password
	p.cfg.Username, p.cfg.Password = "", ""
	for _, endpoint := range p.cfg.Endpoints {
		token, err := p.authenticate(endpoint, name, password)
		if err == nil || rpctypes.Error(err) == rpctypes.ErrAuthNotEnabled {
			p.cfg.Token = token
			return nil
		}
		refusals = append(refusals, probeResult{endpoint: endpoint, err: err, login: true})
		if isRejection(err) {
			break // all members have the same users
		}
	}
	return refusals
}

func (p *prober) authenticate(endpoint, name, password string) (string, error) {
	cfg := p.cfg
	cfg.Endpoints = []string{endpoint}
	c, err := client.New(cfg)
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := p.app.requestContext()
	defer cancel()
	resp, err := c.Authenticate(ctx, name, password)
	return resp.GetToken(), failureCause(c, err)
}

// probeAll probes the endpoints concurrently.
func (p *prober) probeAll(endpoints []string) []probeResult {
	answers := make([]probeResult, len(endpoints))
	var asking sync.WaitGroup
	for i, ep := range endpoints {
		asking.Go(func() { answers[i] = p.probe(ep) })
	}
	asking.Wait()
	return answers
}

func (p *prober) probe(endpoint string) (ans probeResult) {
	ans.endpoint = endpoint
	cfg := p.cfg
	cfg.Endpoints = []string{endpoint}
	c, err := client.New(cfg)
	if err != nil {
		ans.err = err
		return ans
	}
	defer c.Close()
	ctx, cancel := p.app.requestContext()
	defer cancel()
	start := time.Now()
	ans.status, ans.err = c.Status(ctx, "") // use the client's only connection, which records why connecting failed
	ans.took = time.Since(start)
	if ans.err != nil {
		ans.status, ans.err = nil, failureCause(c, ans.err)
		return ans
	}
	// A serializable member list may be stale. newestList picks the most recent one.
	if list, err := c.MemberList(ctx, client.WithSerializable()); err == nil {
		ans.list = list
	} else {
		ans.err = err
	}
	return ans
}

// newestList returns the member list from the member with the highest applied index. It fails if the cluster IDs differ.
func newestList(answers []probeResult) (newest *client.MemberListResponse, err error) {
	var applied uint64
	for _, ans := range answers {
		if ans.list == nil {
			continue
		}
		if newest != nil && newest.Header.ClusterId != ans.list.Header.ClusterId {
			return nil, fmt.Errorf("the endpoints are of different clusters, %x and %x: give those of one", newest.Header.ClusterId, ans.list.Header.ClusterId)
		}
		if newest == nil || ans.status.RaftAppliedIndex > applied {
			newest, applied = ans.list, ans.status.RaftAppliedIndex
		}
	}
	return newest, nil
}

// resultFor returns the response of m, or else a failed probe of one of its client URLs. It returns nil if m was not probed.
func resultFor(answers []probeResult, m *client.Member) (found *probeResult) {
	for i, ans := range answers {
		switch {
		case ans.status.GetHeader().GetMemberId() == m.ID:
			return &answers[i]
		case ans.status == nil && slices.ContainsFunc(m.ClientURLs, func(u string) bool { return sameHost(u, ans.endpoint) }):
			found = &answers[i]
		}
	}
	return found
}

// sameHost compares endpoints, which may come without a scheme.
func sameHost(a, b string) bool { return hostOf(a) == hostOf(b) }

func hostOf(endpoint string) string {
	if u, err := url.Parse(endpoint); err == nil && u.Host != "" {
		return u.Host
	}
	return endpoint
}

// probeQuorum sends the requests that need a quorum to the reachable members and records the results in f.
func (p *prober) probeQuorum(reached []string, f *diagnosis.Facts) {
	if len(reached) == 0 {
		f.Read = "no member with a vote answers"
		return
	}
	cfg := p.cfg
	cfg.Endpoints = reached
	c, err := client.New(cfg)
	if err != nil {
		f.Read = explainTransport(err)
		return
	}
	defer c.Close()
	ctx, cancel := p.app.requestContext()
	defer cancel()
	resp, err := c.Get(ctx, healthKey)
	if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
		f.Read = explainTransport(failureCause(c, err))
		return
	}
	if before := resp.GetHeader().GetRevision() - 1; before > 0 {
		_, err := c.Get(ctx, healthKey, client.WithRev(before), client.WithSerializable())
		f.Compacted = errors.Is(err, rpctypes.ErrCompacted)
	}
	if resp, err := c.AlarmList(ctx); err == nil {
		f.Alarms = resp.Alarms
	}
}
