package grpcproxy

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/command"
	"quoin.dev/pkg/testkit"

	"quoin.dev/proxy/internal/kit"
)

// record is what etcdctl was asked, and what it said through etcd's gRPC proxy in front of one member. Lines of its log are left out.
type record struct {
	Argv                                     []string
	Exit                                     int
	Stdin, Signal, Stdout, StdoutHex, Stderr string
}

// Addresses in the records: of the member, of the gRPC proxy, and of a TCP gateway to the member.
const recordedMember, recordedProxy, recordedGateway = "127.0.0.1:24601", "127.0.0.1:24603", "127.0.0.1:24605"

// varying matches what differs from run to run.
var varying = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`"(cluster_id|member_id|raft_term)":\d+`), `"$1":N`},
	{regexp.MustCompile(`"(ClusterID|MemberID|RaftTerm)" : \d+`), `"$1" : N`},
	{regexp.MustCompile(`\b[0-9a-f]{14,16}\b`), "ID"},
	{regexp.MustCompile(`took(:? =)? [\d.]+[µm]?s`), "took TIME"},
	{regexp.MustCompile(`3\.7\.\d, 3\.7\.0, .*? GB`), "VERSION, SIZES"},
	{regexp.MustCompile(`false, \d+, \d+, \d+`), "false, TERM, INDEX, INDEX"},
	{regexp.MustCompile(`(PROXY|MEMBER), \d+, (\d+)\n`), "$1, HASH, $2\n"},
	{regexp.MustCompile(`Server version .*`), "Server version"},
	{regexp.MustCompile(`─+`), "─"},
	{regexp.MustCompile(` +`), " "},
}

func canonical(text string, names ...string) string {
	text = strings.NewReplacer(names...).Replace(text)
	for _, v := range varying {
		text = v.pattern.ReplaceAllString(text, v.with)
	}
	return text
}

// output is what a command writes while it runs.
type output struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// replay is a member and a proxy that take the places of those in the records.
type replay struct {
	t             *testing.T
	member, proxy string
	dir           string
	p             *Proxy
}

// run executes a command line. interrupt, if set, runs beside it, and its end is a SIGINT.
func (r *replay) run(rec record, interrupt func(stdout *output)) (code int, stdout, stderr string) {
	places := strings.NewReplacer(recordedMember, r.member, recordedProxy, r.proxy, recordedGateway, r.member, "/scratch/d/p1", r.dir)
	args := slices.Clone(rec.Argv)
	for i := range args {
		args[i] = places.Replace(args[i])
	}
	var out, errs output
	ctx, signal := context.WithCancel(testContext(r.t))
	defer signal()
	if interrupt != nil {
		go func() {
			interrupt(&out)
			signal()
		}()
	}
	process := command.Process{Name: "etcdctl", Args: args, Stdin: strings.NewReader(rec.Stdin), Stdout: &out, Stderr: &errs}
	life := ctx // of a program that does not handle the signal
	if slices.Contains(args, "elect") {
		life = testContext(r.t)
	}
	process.Interruptible = func(context.Context) (context.Context, context.CancelFunc) { return context.WithCancel(ctx) }
	code = command.Run(life, process)
	return code, out.String(), errs.String()
}

// sentWatches is how many messages watches were sent.
func (r *replay) sentWatches() string {
	_, metrics := get(r.t, "http://"+r.proxy+"/proxy/metrics")
	return regexp.MustCompile(`grpc_server_msg_sent_total\{grpc_method="Watch".*`).FindString(metrics)
}

func TestReplay(t *testing.T) {
	data, err := os.ReadFile("testdata/etcdctl.json")
	if err != nil {
		t.Fatal(err)
	}
	var records []record
	if err := json.Unmarshal(data, &records); err != nil {
		t.Fatal(err)
	}
	member := kit.StartMember(t, nil)
	address := member.ClientAddrs()[0].String()
	p, _ := start(t, address, func(o *Options) {
		o.Namespace, o.ResolverPrefix, o.ResolverTTL, o.AdvertiseURL = "ns/", "___grpc_proxy_endpoint", 60, ""
	})
	testkit.WaitFor(t, "the proxy is registered, which is the first write", func() bool { return len(p.members.registered()) == 1 })
	r := &replay{t: t, member: address, proxy: p.Addr().String(), dir: t.TempDir(), p: p}
	for _, rec := range records {
		name := strings.Join(rec.Argv[2:], " ")
		if strings.HasSuffix(name, "--stream") {
			continue // etcd's proxy has no RangeStream
		}
		t.Run(name, func(t *testing.T) { r.compare(t, rec) })
	}
}

func (r *replay) compare(t *testing.T, rec record) {
	var interrupt func(*output)
	if rec.Signal != "" {
		before := r.sentWatches()
		interrupt = func(stdout *output) {
			if slices.Contains(rec.Argv, "watch") {
				testkit.WaitFor(t, "the watch is there", func() bool { return r.sentWatches() != before })
				r.run(record{Argv: []string{"--endpoints", r.proxy, "put", "a", "c"}}, nil)
			}
			lines := strings.Count(rec.Stdout, "\n")
			for end := time.Now().Add(kit.Patience); strings.Count(stdout.String(), "\n") < lines && time.Now().Before(end); {
				time.Sleep(time.Millisecond)
			}
		}
	}
	code, stdout, stderr := r.run(rec, interrupt)
	if code != rec.Exit && rec.Exit >= 0 {
		t.Errorf("exit code %d, want %d: %s", code, rec.Exit, stderr)
	}
	if rec.StdoutHex != "" {
		want, err := hex.DecodeString(rec.StdoutHex)
		if err != nil {
			t.Fatal(err)
		}
		rec.Stdout, stdout = keysIn(t, want), keysIn(t, []byte(stdout))
	}
	want := canonical(rec.Stdout, recordedProxy, "PROXY", recordedMember, "MEMBER", "vm", "HOST", "/scratch/d/p1", "DIR")
	got := canonical(stdout, r.proxy, "PROXY", r.member, "MEMBER", r.p.members.self.Name, "HOST", r.dir, "DIR")
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if !strings.Contains(stderr, rec.Stderr) {
		t.Errorf("stderr %q, want %q", stderr, rec.Stderr)
	}
}

// keysIn shows the keys of an encoded answer.
func keysIn(t *testing.T, encoded []byte) string {
	t.Helper()
	var resp pb.RangeResponse
	if err := resp.UnmarshalVT(encoded); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintln(resp.Header.Revision, resp.Kvs, resp.Count)
}
