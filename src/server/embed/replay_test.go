package embed

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/api/version"

	"quoin.dev/server/config"
	"quoin.dev/storage/state/membership"
)

// capture is a request to a member of etcd 3.7.3 and its answer, in testdata/http37.json. They were sent one after the other to a
// follower in a new cluster of three.
type capture struct {
	Listener      string            `json:"listener"`
	Method        string            `json:"method"`
	Path          string            `json:"path"`
	RequestHeader map[string]string `json:"request_headers"`
	RequestBody   json.RawMessage   `json:"request_body"`
	Status        int               `json:"status"` // 0: nothing is answered for a while
	Header        map[string]string `json:"headers"`
	Body          *string           `json:"body"` // nil: too long to be kept
	StreamOpen    bool              `json:"stream_open"`
	Note          string            `json:"note"`
}

func (c *capture) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s", c.Listener, c.Method, c.Path, []byte(c.RequestBody), c.Note))
}

// otherwise are captures that quoin answers in another way, by what they say, with what it answers instead and why.
var otherwise = map[string]struct {
	status int
	body   string
	why    string
}{
	`client POST /v3/kv/put {"key": "eA=="} quorum lost`: {503, `{"code":14,"message":"etcdserver: request timed out"}`,
		"etcd's text is one that its client takes for its own"},
	`peer POST /members/promote/1`:                                  {500, notLeading, askLeader},
	`peer POST /members/promote/6993365092857523650  voting member`: {500, notLeading, askLeader},
}

const (
	notLeading = `{"message":"Internal Server Error"}`
	askLeader  = "who promotes asks the leader itself; a member that does not lead passes nothing on, which could go in a circle"
)

// replay sends captures to a cluster of quoin, and learns which ids it has for those of etcd.
type replay struct {
	target *Server
	others []*Server
	// ours maps what captures contain to what this cluster has for it: ids, in decimal and hexadecimal, URLs, leases, tokens.
	ours map[string]string
	// loaded says that the captured cluster was under a load in between, so that revisions are not the same any more.
	loaded bool
}

// newReplay starts a cluster of three, and talks to one that does not lead.
func newReplay(t *testing.T, captures []*capture) *replay {
	t.Helper()
	t.Chdir(t.TempDir()) // for the sockets between members, which are named by the hosts of their URLs
	names := []string{"h1", "h2", "h3"}
	var cfgs []*config.Config
	var initial []string
	for i, name := range names {
		peer := fmt.Sprintf("unix://%s:%d", name, i)
		cfg := settings(t)
		cfg.Name, cfg.ListenPeerURLs, cfg.Cluster.InitialAdvertisePeerURLs = name, urls(peer), urls(peer)
		cfg.Cluster.AdvertiseClientURLs = urls(fmt.Sprintf("http://client%d:2379", i))
		cfg.Cluster.StrictReconfigCheck = false // or members would have to be connected for 5 s before another is added
		cfg.ListenMetricsURLs, cfg.HTTP.EnablePprof = urls("http://127.0.0.1:0"), true
		cfgs, initial = append(cfgs, cfg), append(initial, name+"="+peer)
	}
	r := &replay{ours: map[string]string{}}
	var servers []*Server
	for _, cfg := range cfgs {
		cfg.Cluster.InitialCluster = strings.Join(initial, ",")
		servers = append(servers, start(t, cfg))
	}
	for _, s := range servers {
		NewWithT(t).Eventually(s.Member.Ready(), "30s").Should(BeClosed())
		NewWithT(t).Eventually(s.Serving(), "30s").Should(BeClosed())
		NewWithT(t).Eventually(s.Member.ReportVersions, "30s").Should(HaveField("Storage", "3.7.0"))
		if s.Member.Status().Leader != s.Member.ID && r.target == nil {
			r.target = s
		} else {
			r.others = append(r.others, s)
		}
	}
	r.learnMembers(t, captures)
	return r
}

// learnMembers reads from a capture which members the captured cluster had. The one that was asked is the target, whatever its name.
func (r *replay) learnMembers(t *testing.T, captures []*capture) {
	t.Helper()
	i := slices.IndexFunc(captures, func(c *capture) bool { return c.Listener == "peer" && c.Path == "/members" && c.Status == 200 })
	var theirs []struct {
		ID                   uint64
		Name                 string
		PeerURLs, ClientURLs []string
	}
	NewWithT(t).Expect(json.Unmarshal([]byte(*captures[i].Body), &theirs)).To(Succeed())
	others := r.others
	for _, m := range theirs {
		s := r.target
		if m.Name != "h1" {
			s, others = others[0], others[1:]
		}
		r.learnID(m.ID, s.Member.ID)
		for _, own := range s.Member.Topology.Members() {
			if own.ID == s.Member.ID {
				r.ours[m.PeerURLs[0]], r.ours[m.ClientURLs[0]] = own.PeerURLs[0], own.ClientURLs[0]
				r.ours[`"name":"`+m.Name+`"`] = `"name":"` + own.Name + `"`
			}
		}
	}
	r.learnID(0xd9d0e930d0ede082, r.target.Member.ClusterID)
}

func (r *replay) learnID(theirs, ours uint64) {
	r.ours[fmt.Sprint(theirs)] = fmt.Sprint(ours)
	r.ours[membership.FormatID(theirs)] = membership.FormatID(ours)
}

// translate puts our ids for those of a capture, or the other way round.
func (r *replay) translate(text string, back bool) string {
	var pairs []string
	for _, theirs := range slices.Sorted(maps.Keys(r.ours)) {
		if back {
			pairs = append(pairs, r.ours[theirs], theirs)
		} else {
			pairs = append(pairs, theirs, r.ours[theirs])
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// answer is what came back for a capture.
type answer struct {
	status int
	header http.Header
	body   string
}

// send sends the request of a capture. Of a stream that stays open, it reads as many lines as the capture has.
func (r *replay) send(t *testing.T, c *capture) (answer, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if c.Status == 0 {
		ctx, cancel = context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
	}
	body := []byte(c.RequestBody)
	var text string
	if json.Unmarshal(body, &text) == nil { // as it is, not JSON
		body = []byte(text)
	}
	request, err := http.NewRequestWithContext(ctx, c.Method, r.base(c.Listener)+r.translate(c.Path, false), strings.NewReader(r.translate(string(body), false)))
	if err != nil {
		return answer{}, err
	}
	for name, value := range c.RequestHeader {
		request.Header.Set(name, r.translate(value, false))
		if name == "Host" {
			request.Host = value
		}
	}
	client := &http.Client{Transport: r.transport(), CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		return answer{}, err
	}
	defer response.Body.Close()
	a := answer{status: response.StatusCode, header: response.Header}
	switch {
	case response.StatusCode == http.StatusSwitchingProtocols || c.Status == http.StatusOK && strings.HasPrefix(c.Path, "/raft/stream/"):
		return a, nil
	case c.StreamOpen:
		a.body, err = readLines(response.Body, strings.Count(*c.Body, "\n"))
	default:
		var all []byte
		all, err = io.ReadAll(response.Body)
		a.body = string(all)
	}
	return a, err
}

func readLines(from io.Reader, n int) (string, error) {
	var all bytes.Buffer
	for one := make([]byte, 1); n > 0; {
		if _, err := from.Read(one); err != nil {
			return all.String(), err
		}
		all.Write(one)
		if one[0] == '\n' {
			n--
		}
	}
	return all.String(), nil
}

func (r *replay) base(listener string) string {
	switch listener {
	case "client":
		return "http://" + r.target.ClientAddrs()[0].String()
	case "metrics":
		return "http://" + r.target.MetricsAddrs()[0].String()
	}
	return "http://peer"
}

// transport goes to the socket of the target where the host is called peer.
func (r *replay) transport() *http.Transport {
	return &http.Transport{DisableCompression: true, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == "peer:80" {
			network, addr = "unix", r.target.PeerAddrs()[0].String()
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
}

// Fields whose values are of one run: those that are learned, and those that only have to be there.
var (
	learned = []string{"ID", "lease", "token", "key", "leader", "memberID"}
	passing = []string{"raft_term", "raftTerm", "raftIndex", "raftAppliedIndex", "dbSize", "dbSizeInUse", "hash", "Now", "blob", "leader"}
)

// differences lists where two JSON values differ; what is learned on the way counts from then on.
func (r *replay) differences(at string, want, got any) (list []string) {
	field := at[strings.LastIndexByte(at, '.')+1:]
	switch want := want.(type) {
	case map[string]any:
		got, _ := got.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if got[key] == nil {
				list = append(list, at+"."+key+" is missing")
				continue
			}
			list = append(list, r.differences(at+"."+key, want[key], got[key])...)
		}
		for key := range got {
			if want[key] == nil {
				list = append(list, at+"."+key+" is new")
			}
		}
		return list
	case []any:
		got, _ := got.([]any)
		if len(got) != len(want) {
			return []string{fmt.Sprintf("%s: %v instead of %v", at, got, want)}
		}
		for i := range want {
			list = append(list, r.differences(fmt.Sprintf("%s[%d].%s", at, i, field), want[i], got[i])...)
		}
		return list
	case string:
		if g, ok := got.(string); ok && slices.Contains(learned, field) && len(want) > 8 {
			if r.ours[want] == "" {
				r.ours[want] = g
			}
			got = r.translate(g, true)
		}
	}
	if r.loaded && field == "revision" {
		return list
	}
	if !slices.Contains(passing, field) && !reflect.DeepEqual(want, got) {
		list = append(list, fmt.Sprintf("%s: %v instead of %v", at, got, want))
	}
	return list
}

// lines decodes each line of a body; ok is false when it is not JSON.
func lines(body string) (values []any, ok bool) {
	for d := json.NewDecoder(strings.NewReader(body)); ; {
		d.UseNumber()
		var v any
		err := d.Decode(&v)
		if err == io.EOF {
			return values, len(values) > 0
		}
		if err != nil {
			return nil, false
		}
		sortMembers(v)
		values = append(values, v)
	}
}

// sortMembers orders lists of members by name: their ids are in no order that two clusters share.
func sortMembers(v any) {
	top, _ := v.(map[string]any)
	list, ok := v.([]any)
	if !ok {
		list, _ = top["members"].([]any)
	}
	if leases, ok := top["leases"].([]any); ok {
		list = leases
	}
	slices.SortFunc(list, func(a, b any) int { return strings.Compare(nameOf(a), nameOf(b)) })
}

func nameOf(v any) string {
	m, _ := v.(map[string]any)
	if name, ok := m["name"]; ok {
		return fmt.Sprint(name)
	}
	return fmt.Sprintf("~%20v", m["ID"])
}

// compare reports how an answer differs from that of a capture.
func (r *replay) compare(c *capture, got answer) (list []string) {
	if got.status != c.Status {
		list = append(list, fmt.Sprintf("status %d instead of %d: %s", got.status, c.Status, got.body))
	}
	list = append(list, r.compareHeaders(c, got.header)...)
	if c.Body == nil || *c.Body == "(pprof)" || *c.Body == "(prometheus text format)" {
		return list
	}
	// A library puts spaces into what it writes, and into its errors, by the build.
	plain := func(s string) string { return strings.ReplaceAll(s, "\u00a0", " ") }
	want, body := plain(*c.Body), plain(r.translate(got.body, true))
	if wanted, ok := lines(want); ok {
		values, ok := lines(body)
		if !ok {
			return append(list, fmt.Sprintf("body %q instead of %q", got.body, *c.Body))
		}
		return append(list, r.differences("", any(wanted), any(values))...)
	}
	if strings.Contains(want, "[+]") { // etcd has no order of checks
		sorted := func(s string) string { return strings.Join(slices.Sorted(strings.Lines(s)), "") }
		want, body = sorted(want), sorted(body)
	}
	if want != body {
		list = append(list, fmt.Sprintf("body %q instead of %q", body, want))
	}
	return list
}

// compareHeaders wants the headers of a capture and no other, but for what depends on how a body is sent.
func (r *replay) compareHeaders(c *capture, got http.Header) (list []string) {
	want := http.Header{}
	for name, value := range c.Header {
		want.Set(name, value)
	}
	for _, h := range []http.Header{want, got} {
		for _, name := range []string{"Date", "Content-Length", "Transfer-Encoding", "Server"} {
			h.Del(name)
		}
	}
	for name := range want {
		if value := r.translate(got.Get(name), true); value != want.Get(name) {
			list = append(list, fmt.Sprintf("header %s is %q instead of %q", name, value, want.Get(name)))
		}
		got.Del(name)
	}
	got.Del("X-Quoin-Forwards-Credentials") // only quoin peers read it
	for name := range got {
		list = append(list, fmt.Sprintf("header %s: %q is new", name, got.Get(name)))
	}
	return list
}

// TestHTTPIsThatOfEtcd replays every request that was captured.
func TestHTTPIsThatOfEtcd(t *testing.T) {
	w := NewWithT(t)
	file, err := os.ReadFile("testdata/http37.json")
	w.Expect(err).NotTo(HaveOccurred())
	file = bytes.ReplaceAll(file, []byte("3.7.3"), []byte(version.API)) // the release of etcd that was captured
	var captures []*capture
	w.Expect(json.Unmarshal(file, &captures)).To(Succeed())
	r := newReplay(t, captures)
	lost := slices.IndexFunc(captures, func(c *capture) bool { return c.Note == "quorum lost" })
	for _, c := range captures[:lost] {
		r.loaded = r.loaded || c.Note == "after load"
		got, err := r.send(t, c)
		r.check(t, c, got, err)
	}

	for _, s := range r.others {
		s.Stop()
	}
	w.Eventually(r.target.Member.LeaderTracker.HasLeader, "30s").Should(BeFalse())
	// Without a quorum, requests change nothing, and some wait for a timeout. So they are sent together.
	captures = captures[lost:]
	responses, errs := make([]answer, len(captures)), make([]error, len(captures))
	var sending sync.WaitGroup
	for i, c := range captures {
		sending.Go(func() { responses[i], errs[i] = r.send(t, c) })
	}
	sending.Wait()
	for i, c := range captures {
		r.check(t, c, responses[i], errs[i])
	}
}

// check compares the result of send with the capture.
func (r *replay) check(t *testing.T, c *capture, got answer, err error) {
	t.Helper()
	w := NewWithT(t)
	other, differs := otherwise[c.String()]
	switch {
	case c.Status == 0:
		w.Expect(err).To(MatchError(context.DeadlineExceeded), "%s", c)
	case err != nil && c.Note != "undecodable message": // as in etcd, that connection closes after the headers
		t.Errorf("%s: %v", c, err)
	case c.RequestHeader["Origin"] != "":
		w.Expect(got.status).To(Equal(http.StatusForbidden), "etcd lets every web page in by default")
	case differs:
		w.Expect(got.status).To(Equal(other.status), other.why)
		w.Expect(got.body).To(MatchJSON(other.body), other.why)
	default:
		if list := r.compare(c, got); len(list) > 0 {
			t.Errorf("%s:\n\t%s", c, strings.Join(list, "\n\t"))
		}
	}
}
