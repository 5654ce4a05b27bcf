package bootstrap_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/storage/state/membership"
)

// remote is a running member as others see it on its peer port.
type remote struct {
	*httptest.Server
	clusterID string
	members   []membership.Member
	server    string
	version   string
	downgrade string
	status    int
	body      string // instead of the members
	delay     time.Duration
}

func newRemote(t *testing.T) *remote {
	t.Helper()
	r := &remote{clusterID: "cafe", server: "3.7.3", version: "3.7.0", downgrade: "false", status: 200}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		switch q.URL.Path {
		case "/members":
			time.Sleep(r.delay)
			if r.clusterID != "" {
				w.Header().Set("X-Etcd-Cluster-ID", r.clusterID)
			}
			w.WriteHeader(r.status)
			if r.body != "" {
				fmt.Fprint(w, r.body)
				return
			}
			json.NewEncoder(w).Encode(r.members) //nolint:errcheck // the test sees it
		case "/version":
			fmt.Fprintf(w, `{"etcdserver":%q,"etcdcluster":%q,"storage":"3.7.0"}`, r.server, r.version)
		case "/downgrade/enabled":
			fmt.Fprint(w, r.downgrade)
		default:
			http.NotFound(w, q)
		}
	}))
	t.Cleanup(r.Close)
	return r
}

const own = "http://127.0.0.1:1"

func options(name, cluster string) bootstrap.Options {
	return bootstrap.Options{
		Name: name, InitialCluster: cluster, Token: "t", AdvertisePeerURLs: []string{own},
		MaxLearners: 1, Version: "3.7.3", MinClusterVersion: "3.0.0",
		Client:     &http.Client{},
		LookupHost: func(context.Context, string) ([]string, error) { return nil, errors.New("no such host") },
		RetryPause: time.Millisecond,
	}
}

func TestFoundAlone(t *testing.T) {
	got, err := bootstrap.Found(t.Context(), options("a", "a="+own))
	if err != nil {
		t.Fatal(err)
	}
	want := membership.FoundingID([]string{own}, "t")
	if got.MemberID != want || got.ClusterID != membership.ClusterID([]uint64{want}) || len(got.Members) != 1 || got.Members[0].Name != "a" {
		t.Errorf("got %+v", got)
	}
}

func TestFoundRefusesWrongFlags(t *testing.T) {
	for _, tt := range []struct {
		name, cluster string
		advertise     []string
		want          string
	}{
		{"b", "a=" + own, nil, `couldn't find local name "b" in the initial cluster configuration`},
		{"a", "a=" + own + ",b=" + own, nil, "initial cluster a=http://127.0.0.1:1,b=http://127.0.0.1:1 has duplicate url"},
		{"a", "a", nil, "error setting up initial cluster: URL scheme must be http, https, unix, or unixs: "},
		{"a", "a=" + own, []string{"http://127.0.0.1:2"}, `--initial-cluster has a=http://127.0.0.1:1 but missing from --initial-advertise-peer-urls=http://127.0.0.1:2 (resolved urls: "http://127.0.0.1:2" != "http://127.0.0.1:1")`},
		{"a", "a=" + own + ",a=http://127.0.0.1:2", nil, `--initial-cluster has a=http://127.0.0.1:2 but missing from --initial-advertise-peer-urls=http://127.0.0.1:1 (len(["http://127.0.0.1:1"]) != len(["http://127.0.0.1:1" "http://127.0.0.1:2"]))`},
		{"a", "a=" + own, []string{own, "http://127.0.0.1:2"}, "--initial-advertise-peer-urls has http://127.0.0.1:2 but missing from --initial-cluster=a=http://127.0.0.1:1"},
	} {
		o := options(tt.name, tt.cluster)
		if tt.advertise != nil {
			o.AdvertisePeerURLs = tt.advertise
		}
		if _, err := bootstrap.Found(t.Context(), o); err == nil || err.Error() != tt.want && !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s: got %v\nwant %s", tt.cluster, err, tt.want)
		}
	}
}

func TestMismatchNamesTheURLThatDiffers(t *testing.T) {
	o := options("a", "a=http://node-a:1,a=http://node-a:2,a=http://node-a:3")
	o.AdvertisePeerURLs = []string{"http://127.0.0.1:0", "http://127.0.0.1:1", "http://127.0.0.1:3"}
	o.LookupHost = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	const want = `(resolved urls: "http://127.0.0.1:0" != "http://node-a:2")`
	if _, err := bootstrap.Found(t.Context(), o); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestNamesAreComparedByAddress(t *testing.T) {
	var calls atomic.Int32
	o := options("a", "a=http://node-a:1")
	o.LookupHost = func(_ context.Context, host string) ([]string, error) {
		if calls.Add(1) < 3 {
			return nil, errors.New("not there yet")
		}
		return []string{"10.0.0.9", "127.0.0.1"}, nil
	}
	if _, err := bootstrap.Found(t.Context(), o); err != nil {
		t.Error(err)
	}
	o.LookupHost = func(context.Context, string) ([]string, error) { return []string{"10.0.0.9"}, nil }
	if _, err := bootstrap.Found(t.Context(), o); err == nil || !strings.Contains(err.Error(), "resolved urls") {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	o.LookupHost = options("", "").LookupHost
	if _, err := bootstrap.Found(ctx, o); err == nil || !strings.Contains(err.Error(), "failed to resolve http://node-a:1") {
		t.Errorf("got %v", err)
	}
}

func TestFoundRefusesAMemberThatHasServedBefore(t *testing.T) {
	r := newRemote(t)
	id := membership.FoundingID([]string{own}, "t")
	o := options("a", "a="+own+",b="+r.URL)

	founders, err := membership.ParseInitialCluster(o.InitialCluster, o.Token)
	if err != nil {
		t.Fatal(err)
	}
	r.clusterID = membership.FormatID(membership.ClusterID(membership.IDs(founders)))
	r.members = []membership.Member{{ID: id, PeerURLs: []string{own}}}
	if _, err := bootstrap.Found(t.Context(), o); err != nil {
		t.Errorf("a founder that has not served yet was refused: %v", err)
	}
	r.members[0].ClientURLs = []string{"http://127.0.0.1:3"}
	_, err = bootstrap.Found(t.Context(), o)
	var already *errs.AlreadyBootstrappedError
	if !errors.As(err, &already) || already.ID != id || !strings.HasPrefix(err.Error(), "member "+membership.FormatID(id)+" has already been bootstrapped") {
		t.Errorf("got %v", err)
	}
}

// A cluster is rebuilt in place by founding it anew, one member after the other, while the neighbours run as the old one. What
// waits for this very member would wait for ever, since it does not come as what it is expected to be.
func TestFoundBesideAnotherCluster(t *testing.T) {
	r := newRemote(t)
	o := options("a", "a="+own+",b="+r.URL)
	founders, err := membership.ParseInitialCluster(o.InitialCluster, o.Token)
	if err != nil {
		t.Fatal(err)
	}
	ours := membership.ClusterID(membership.IDs(founders))
	served := []string{"http://c"}
	for _, tt := range []struct {
		name    string
		members []membership.Member
		want    string // empty: it founds
	}{
		{"that it has served in", []membership.Member{{ID: 1, Name: "b", PeerURLs: []string{r.URL}, ClientURLs: served}, {ID: 2, Name: "a", PeerURLs: []string{own}, ClientURLs: served}}, ""},
		{"that never served", []membership.Member{{ID: 1, Name: "b", PeerURLs: []string{r.URL}}, {ID: 2, Name: "a", PeerURLs: []string{own}}}, ""},
		{"that does not know it", []membership.Member{{ID: 1, Name: "b", PeerURLs: []string{r.URL}, ClientURLs: served}}, ""},
		{"that waits for it as a founder", []membership.Member{{ID: 1, Name: "b", PeerURLs: []string{r.URL}, ClientURLs: served}, {ID: 2, Name: "a", PeerURLs: []string{own + "/"}}}, "--initial-cluster-token"},
		{"that it was added to", []membership.Member{{ID: 1, Name: "b", PeerURLs: []string{r.URL}, ClientURLs: served}, {ID: 2, PeerURLs: []string{own}}}, "--initial-cluster-state=existing"},
	} {
		r.members = tt.members
		got, err := bootstrap.Found(t.Context(), o)
		switch {
		case tt.want == "" && (err != nil || got.ClusterID != ours):
			t.Errorf("beside a cluster %s: got %+v, %v", tt.name, got, err)
		case tt.want != "" && (!errors.Is(err, errs.ErrPeersInOtherCluster) || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), "cafe")):
			t.Errorf("beside a cluster %s: got %v", tt.name, err)
		}
	}
}

// While a cluster is rebuilt in place, some neighbours run as the old one. What they say must not hide that this member has served in the
// new one: it would vote again without what it has acknowledged.
func TestFoundHearsItsOwnClusterBesideAnother(t *testing.T) {
	for _, slow := range []string{"own", "other"} {
		same, other := newRemote(t), newRemote(t)
		o := options("a", "a="+own+",b="+same.URL+",c="+other.URL)
		founders, err := membership.ParseInitialCluster(o.InitialCluster, o.Token)
		if err != nil {
			t.Fatal(err)
		}
		same.clusterID = membership.FormatID(membership.ClusterID(membership.IDs(founders)))
		same.members = founders
		other.members = []membership.Member{{ID: 1, Name: "c", PeerURLs: []string{other.URL}, ClientURLs: []string{"http://c"}}}
		if slow == "own" {
			same.delay = 100 * time.Millisecond
		} else {
			other.delay = 100 * time.Millisecond
		}
		if _, err := bootstrap.Found(t.Context(), o); err != nil {
			t.Errorf("%s cluster slow: a founder that has not served yet was refused: %v", slow, err)
		}
		for i := range same.members {
			same.members[i].ClientURLs = []string{"http://c"}
		}
		if _, err := bootstrap.Found(t.Context(), o); !errors.As(err, new(*errs.AlreadyBootstrappedError)) {
			t.Errorf("%s cluster slow: got %v", slow, err)
		}
	}
}

// A neighbour may still know a former member at the place of this one: it has not heard of the change yet, or runs as a cluster that is
// being replaced.
func TestJoinBesideOneThatKnowsAFormerMember(t *testing.T) {
	for _, slow := range []bool{false, true} {
		old, present := newRemote(t), newRemote(t)
		members := func(id uint64, served bool) []membership.Member {
			list := []membership.Member{
				{ID: 0x11, PeerURLs: []string{old.URL}, Name: "b", ClientURLs: []string{"http://c"}},
				{ID: 0x22, PeerURLs: []string{present.URL}, Name: "c", ClientURLs: []string{"http://c"}},
				{ID: id, PeerURLs: []string{own}},
			}
			if served {
				list[2].Name, list[2].ClientURLs = "a", []string{"http://c"}
			}
			return list
		}
		old.members, present.members = members(0x33, true), members(0x44, false)
		if slow {
			present.delay = 100 * time.Millisecond
		}
		o := options("a", "a="+own+",b="+old.URL+",c="+present.URL)
		if got, err := bootstrap.Join(t.Context(), o); err != nil || got.MemberID != 0x44 {
			t.Errorf("present members slow %v: got %+v, %v", slow, got, err)
		}
		if !slow {
			continue
		}
		present.members = members(0x33, false) // it has not heard that this member has served
		if _, err := bootstrap.Join(t.Context(), o); !errors.As(err, new(*errs.AlreadyBootstrappedError)) {
			t.Errorf("got %v", err)
		}
	}
}

// While some neighbours wait for the founding of another cluster, by mistake or to rebuild theirs, a member joins the cluster that serves and
// has room for it; else the one that its flags describe.
func TestJoinBesideOneThatIsFounded(t *testing.T) {
	for _, tt := range []struct {
		name   string
		served bool // this member, in the cluster that serves
		token  string
		want   uint64 // 0: it is refused
	}{
		{"added to the one that serves", false, "t", 0x33},
		{"added to the one that serves, and its flags are of no cluster", false, "other", 0x33},
		{"founder of the other", true, "t", membership.FoundingID([]string{own}, "t")},
		{"lost its data", true, "other", 0},
	} {
		for _, slow := range []bool{false, true} {
			serves, founded := newRemote(t), newRemote(t)
			o := options("a", "a="+own+",b="+serves.URL+",c="+founded.URL)
			founders, err := membership.ParseInitialCluster(o.InitialCluster, "t")
			if err != nil {
				t.Fatal(err)
			}
			founded.clusterID, founded.members = membership.FormatID(membership.ClusterID(membership.IDs(founders))), founders
			serves.members = []membership.Member{
				{ID: 0x11, PeerURLs: []string{serves.URL}, Name: "b", ClientURLs: []string{"http://c"}},
				{ID: 0x22, PeerURLs: []string{founded.URL}, Name: "c", ClientURLs: []string{"http://c"}},
				{ID: 0x33, PeerURLs: []string{own}},
			}
			if tt.served {
				serves.members[2].ClientURLs = []string{"http://c"}
			}
			if slow {
				serves.delay = 100 * time.Millisecond
			}
			o.Token = tt.token
			got, err := bootstrap.Join(t.Context(), o)
			if got.MemberID != tt.want || tt.want == 0 && !errors.As(err, new(*errs.AlreadyBootstrappedError)) {
				t.Errorf("%s, slow %v: got %+v, %v", tt.name, slow, got, err)
			}
		}
	}
}

func TestJoin(t *testing.T) {
	r := newRemote(t)
	down := "http://127.0.0.1:2" // nobody listens
	full := []membership.Member{
		{ID: 0x11, PeerURLs: []string{r.URL}, Name: "r", ClientURLs: []string{"http://c"}},
		{ID: 0x22, PeerURLs: []string{down}, Name: "d"},
		{ID: 0x33, PeerURLs: []string{own}},
	}
	tests := []struct {
		name  string
		setup func(*bootstrap.Options)
		want  string
	}{
		{"good", func(*bootstrap.Options) {}, ""},
		{"a name does not resolve", func(o *bootstrap.Options) {
			const stopped = "http://localhost.invalid:2"
			r.members[1].PeerURLs, o.InitialCluster = []string{stopped}, strings.Replace(o.InitialCluster, down, stopped, 1)
			o.Client = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				if !strings.HasPrefix(address, "127.") {
					return nil, errors.New("no such host")
				}
				return new(net.Dialer).DialContext(ctx, network, address)
			}}}
		}, ""},
		{"as a learner", func(*bootstrap.Options) { r.members[2].IsLearner = true }, ""},
		// etcd#21178, etcd#10817
		{"served before", func(*bootstrap.Options) { r.members[2].ClientURLs = []string{"http://c"} }, "member 33 has already been bootstrapped; if its data is lost, remove it"},
		{"too many learners", func(*bootstrap.Options) { r.members[1].IsLearner, r.members[2].IsLearner = true, true }, "membership: too many learner members in cluster"},
		{"not added yet", func(*bootstrap.Options) { r.members = r.members[:2] }, "member count is unequal"},
		{"added with another URL", func(*bootstrap.Options) { r.members[2].PeerURLs = []string{"http://127.0.0.1:9"} }, "PeerURLs: no match found"},
		{"nobody answers", func(o *bootstrap.Options) { o.InitialCluster = "a=" + own + ",d=" + down }, "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs"},
		{"error status", func(*bootstrap.Options) { r.status = 500 }, "could not retrieve"},
		{"no cluster id", func(*bootstrap.Options) { r.clusterID = "" }, "could not retrieve"},
		{"bad JSON", func(*bootstrap.Options) { r.body = "x" }, "could not retrieve"},
		{"no members", func(*bootstrap.Options) { r.body = "[]" }, "could not retrieve"},
		{"an id twice", func(*bootstrap.Options) { r.body = `[{"id":1},{"id":1}]` }, "could not retrieve"},
		{"endless body", func(*bootstrap.Options) { r.body = strings.Repeat("[", 5<<20) }, "could not retrieve"}, // etcd#22147
		{"older cluster", func(*bootstrap.Options) { r.version = "3.6.0" }, ""},
		{"newer cluster", func(*bootstrap.Options) { r.version = "3.8.0" }, "incompatible with current running cluster"},
		{"much newer cluster during a downgrade", func(*bootstrap.Options) { r.version, r.downgrade = "3.9.0", "true" }, "incompatible with current running cluster"},
		{"newer cluster during a downgrade", func(*bootstrap.Options) { r.version, r.downgrade = "3.8.0", "true" }, ""},
		{"too old cluster", func(*bootstrap.Options) { r.version = "2.3.0" }, "incompatible with current running cluster"},
		{"no cluster version", func(*bootstrap.Options) { r.version = "not_decided" }, "incompatible with current running cluster"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r.clusterID, r.version, r.downgrade, r.status, r.body = "cafe", "3.7.0", "false", 200, ""
			r.members = slices.Clone(full)
			o := options("a", "a="+own+",d="+down+",r="+r.URL)
			tt.setup(&o)
			got, err := bootstrap.Join(t.Context(), o)
			if tt.want != "" {
				if err == nil || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("got %v, want %q", err, tt.want)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if got.MemberID != 0x33 || got.ClusterID != 0xcafe || len(got.Members) != 3 || got.Members[0].ClientURLs == nil {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestDefaultsFoundAClusterOfOne(t *testing.T) {
	o := options("default", "default=http://localhost:2380")
	o.Token, o.AdvertisePeerURLs = "etcd-cluster", []string{"http://localhost:2380"}
	got, err := bootstrap.Found(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	// The ids that etcd 3.7.3 has when it is started without flags.
	if membership.FormatID(got.MemberID) != "8e9e05c52164694d" || membership.FormatID(got.ClusterID) != "cdf818194e3a8c32" {
		t.Errorf("got member %x of cluster %x", got.MemberID, got.ClusterID)
	}
}

// Fault 337. The flags of a member that was added long ago need not list the present members.
func TestJoinHearsAClusterThatHasOutgrownTheFlags(t *testing.T) {
	intact, restored := newRemote(t), newRemote(t)
	o := options("a", "a="+own+",b="+intact.URL+",c="+restored.URL)
	restored.members, _ = membership.ParseInitialCluster(o.InitialCluster, o.Token)
	restored.clusterID = membership.FormatID(membership.ClusterID(membership.IDs(restored.members)))
	for i, url := range []string{own, restored.URL, "http://127.0.0.1:2", intact.URL} {
		intact.members = append(intact.members, membership.Member{ID: uint64(i + 1), PeerURLs: []string{url}, ClientURLs: []string{"http://c"}})
	}
	intact.members[3].ID = membership.FoundingID([]string{intact.URL}, o.Token)
	if got, err := bootstrap.Join(t.Context(), o); err == nil {
		t.Errorf("got %+v", got)
	}
}
