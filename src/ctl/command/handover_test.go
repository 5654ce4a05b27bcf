package command_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
)

// startWithMetrics starts a server with the given ID that reports being quoin, and serves its metrics on the same port.
func startWithMetrics(t *testing.T, id uint64, metrics http.HandlerFunc) *server {
	t.Helper()
	s := &server{id: id}
	g := s.newGRPC(grpc.UnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		_ = grpc.SetTrailer(ctx, metadata.Pairs("quoin-status-details-bin", fmt.Sprintf(`{"member":%d}`, id)))
		return next(ctx, r)
	}))
	mux := http.NewServeMux()
	mux.Handle("/", g)
	mux.Handle("/metrics", metrics)
	web := httptest.NewUnstartedServer(mux)
	web.Config.Protocols = new(http.Protocols)
	web.Config.Protocols.SetHTTP1(true)
	web.Config.Protocols.SetUnencryptedHTTP2(true)
	s.address = web.Listener.Addr().String()
	web.Start()
	t.Cleanup(web.Close)
	return s
}

// shouldNotLead serves the metrics of a member which finds that another would hand over.
func shouldNotLead(member, reason string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "quoin_member_should_not_lead{member=%q,reason=%q} 1\n", member, reason)
	}
}

func noVerdict(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, "etcd_server_has_leader 1\n")
}

func neverRespond(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func TestMoveLeaderWarnsIfTheTargetWillHandOver(t *testing.T) {
	const timeout = time.Minute
	for name, c := range map[string]struct {
		target  string
		metrics http.HandlerFunc
		cause   string // "" for no warning
	}{
		"late":                     {target: "ab", metrics: shouldNotLead("ab", "late"), cause: "it responds late"},
		"late, by name":            {target: "node", metrics: shouldNotLead("ab", "late"), cause: "it responds late"},
		"broken link":              {target: "ab", metrics: shouldNotLead("ab", "broken_link"), cause: "it cannot reach"},
		"another member is late":   {target: "ab", metrics: shouldNotLead("2", "late")},
		"an unknown reason":        {target: "ab", metrics: shouldNotLead("ab", "of_a_later_version")},
		"healthy, or etcd":         {target: "ab", metrics: noVerdict},
		"metrics are not served":   {target: "ab", metrics: http.NotFound},
		"metrics do not come back": {target: "ab", metrics: neverRespond},
	} {
		t.Run(name, func(t *testing.T) {
			s := startWithMetrics(t, 2, c.metrics)
			s.members = []*pb.Member{{ID: 2, Name: "one"}, {ID: 0xab, Name: "node"}}
			start := time.Now()
			r := s.run("", "move-leader", c.target, "--command-timeout="+timeout.String())
			if took := time.Since(start); took > timeout/10 {
				t.Errorf("it took %s", took)
			}
			if r.code != 0 || r.stdout != "Leadership transferred from 2 to ab\n" {
				t.Errorf("%+v", r)
			}
			warning := "Warning: " + c.target + " will probably hand over leadership again, because " + c.cause
			warnsOnce := strings.HasPrefix(r.stderr, warning) && strings.Count(r.stderr, "\n") == 1
			if c.cause == "" && r.stderr != "" || c.cause != "" && !warnsOnce {
				t.Errorf("stderr is %q", r.stderr)
			}
		})
	}
}

func TestMoveLeaderThatFailsDoesNotWarn(t *testing.T) {
	s := startWithMetrics(t, 2, shouldNotLead("ab", "late"))
	s.refusal = rpctypes.ErrGRPCBadLeaderTransferee
	if r := s.run("", "move-leader", "ab"); r.code != 1 || r.stderr != "Error: etcdserver: bad leader transferee\n" {
		t.Errorf("%+v", r)
	}
}

// Only the first member is an endpoint, and only the last one's metrics differ.
func TestStatusNamesALateMember(t *testing.T) {
	for name, c := range map[string]struct {
		metrics          http.HandlerFunc
		code             int
		verdict, finding string
	}{
		"a follower":               {metrics: shouldNotLead("1", "late"), code: 1, verdict: "degraded", finding: "m1 responds late"},
		"the leader":               {metrics: shouldNotLead("2", "late"), code: 1, verdict: "degraded", finding: "The leader m2 responds late"},
		"a removed member":         {metrics: shouldNotLead("9", "late"), verdict: "healthy"},
		"none":                     {metrics: noVerdict, verdict: "healthy"},
		"metrics are not served":   {metrics: http.NotFound, verdict: "healthy"},
		"metrics do not come back": {metrics: neverRespond, verdict: "healthy"},
	} {
		t.Run(name, func(t *testing.T) {
			servers := []*server{startWithMetrics(t, 1, noVerdict), startWithMetrics(t, 2, noVerdict), startWithMetrics(t, 3, c.metrics)}
			var members []*pb.Member
			for _, s := range servers {
				members = append(members, &pb.Member{ID: s.id, Name: fmt.Sprint("m", s.id), ClientURLs: []string{"http://" + s.address}})
			}
			for _, s := range servers {
				s.members = members
			}
			r := servers[0].run("", "status", "--write-out=json")
			var report struct {
				Verdict string
				Reasons []string
			}
			if err := json.Unmarshal([]byte(r.stdout), &report); err != nil {
				t.Fatalf("%v: %+v", err, r)
			}
			if r.code != c.code || report.Verdict != c.verdict || !strings.HasPrefix(strings.Join(report.Reasons, "\n"), c.finding) {
				t.Errorf("%+v", r)
			}
		})
	}
}
