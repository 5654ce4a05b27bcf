// Package launch runs quoin and etcd members as processes, for the end-to-end suites, the lab and the benchmark.
//
// It imports only the standard library and uses no client, so that it can share a process with etcd's API as well as with quoin's.
// Package build provides the binaries.
package launch

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
)

// Member is one server: its flags, its data directory, its log, and its current process. Changed fields take effect at the next start.
// The caller serializes starts and such changes; all other methods may be called concurrently.
type Member struct {
	Name, Binary, Dir, ClientURL, PeerURL, LogFile string

	// Initial, State and Token are the values of --initial-cluster, --initial-cluster-state and --initial-cluster-token. Empty ones are
	// omitted. Bootstrap and Join set the first two.
	Initial, State, Token string
	// Discovery, if not nil, are the flags that replace --initial-cluster.
	Discovery []string
	// Flags, which members of a cluster share, and then Extra follow all other flags. The last flag with a given name wins.
	Flags, Extra []string
	// Command, if not nil, replaces all flags above. It lets a Member run a proxy or another server.
	Command []string
	// Wrapper, if set, is a command that gets the binary and its flags as arguments, and must exec them.
	Wrapper []string
	// Env is added to the caller's environment. On a Node it is the whole environment.
	Env []string

	// Node, if set, runs the process instead of Child. Mounts are the directories besides Dir that the process needs there.
	Node   Runner
	Mounts []string
	Child  Child

	readyLine string       // of a proxy
	logStart  atomic.Int64 // the offset in LogFile at which the current process began
}

// New returns a member that is not started and belongs to no cluster. Its data directory and its log will be in dir. Its ports are on
// the loopback interface, and reserved until ctx is done. The scheme is http or https.
func New(ctx context.Context, name, binary, dir, scheme string) (*Member, error) {
	client, err := Address(ctx)
	if err != nil {
		return nil, err
	}
	peer, err := Address(ctx)
	if err != nil {
		return nil, err
	}
	return &Member{
		Name: name, Binary: binary, ClientURL: scheme + "://" + client, PeerURL: scheme + "://" + peer,
		Dir: filepath.Join(dir, name), LogFile: filepath.Join(dir, name+".log"),
	}, nil
}

// Endpoint returns ClientURL as host:port.
func (m *Member) Endpoint() string {
	_, address, _ := strings.Cut(m.ClientURL, "://")
	return address
}

// DB returns the path of the database file.
func (m *Member) DB() string { return filepath.Join(m.Dir, "member", "snap", "db") }

// Args returns the arguments of the binary.
func (m *Member) Args() []string {
	if m.Command != nil {
		return m.Command
	}
	args := []string{
		"--name=" + m.Name, "--data-dir=" + m.Dir,
		"--listen-client-urls=" + m.ClientURL, "--advertise-client-urls=" + m.ClientURL,
		"--listen-peer-urls=" + m.PeerURL, "--initial-advertise-peer-urls=" + m.PeerURL,
	}
	if m.Initial != "" && m.Discovery == nil {
		args = append(args, "--initial-cluster="+m.Initial)
	}
	if m.State != "" {
		args = append(args, "--initial-cluster-state="+m.State)
	}
	if m.Token != "" {
		args = append(args, "--initial-cluster-token="+m.Token)
	}
	return slices.Concat(args, m.Discovery, m.Flags, m.Extra)
}

// AsProxy turns m into a gRPC proxy for the given client URLs. Its Binary must be quoin-proxy or etcd.
func (m *Member) AsProxy(endpoints []string, flags ...string) {
	m.readyLine = "connected to the cluster" // Only quoin-proxy logs this.
	m.Command = append([]string{
		"grpc-proxy", "start", "--endpoints=" + strings.Join(endpoints, ","), "--listen-addr=" + m.Endpoint(),
		"--advertise-client-url=" + m.ClientURL, "--data-dir=" + m.Dir,
	}, flags...)
}

// TLSFlags returns the flags that name a certificate, its key and the trusted CA. The prefix is "" for clients and "peer-" for peers.
func TLSFlags(prefix, cert, key, ca string) []string {
	return []string{"--" + prefix + "cert-file=" + cert, "--" + prefix + "key-file=" + key, "--" + prefix + "trusted-ca-file=" + ca}
}

// Embedder is *Member, or a suite's type that embeds it.
type Embedder interface{ base() *Member }

func (m *Member) base() *Member { return m }

// ClientURLs returns the client URL of each member.
func ClientURLs[M Embedder](members []M) (urls []string) {
	for _, m := range members {
		urls = append(urls, m.base().ClientURL)
	}
	return urls
}

// InitialCluster returns the --initial-cluster that lists the members.
func InitialCluster[M Embedder](members []M) string {
	var pairs []string
	for _, m := range members {
		pairs = append(pairs, m.base().Name+"="+m.base().PeerURL)
	}
	return strings.Join(pairs, ",")
}

// Bootstrap makes the members form a new cluster when they start.
func Bootstrap[M Embedder](members ...M) {
	initial := InitialCluster(members)
	for _, m := range members {
		m.base().Initial = initial
	}
}

// Listed is an entry of the member list, in quoin's API or in etcd's.
type Listed interface {
	GetName() string
	GetPeerURLs() []string
}

// Join makes m join an existing cluster when it starts. The list is that cluster's, after m was added to it.
func Join[L Listed](m *Member, list []L) {
	var pairs []string
	for i, entry := range list {
		name := cmp.Or(entry.GetName(), fmt.Sprint("not-started-", i))
		if slices.Contains(entry.GetPeerURLs(), m.PeerURL) {
			name = m.Name
		}
		for _, url := range entry.GetPeerURLs() {
			pairs = append(pairs, name+"="+url)
		}
	}
	m.Initial, m.State = strings.Join(pairs, ","), "existing"
}
