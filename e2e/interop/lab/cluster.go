package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/internal/launch"
)

// Cluster is members that know each other.
type Cluster struct {
	Members []*Member
	Initial string // their --initial-cluster
	made    int    // newcomers so far, for their names
}

// Token is the --initial-cluster-token of every cluster.
const Token = "interop"

// StartCluster runs one member of each given kind with empty directories and waits until all of them answer.
func StartCluster(t testing.TB, kinds ...Kind) *Cluster {
	t.Helper()
	return startCluster(t, kinds, nil)
}

func startCluster(t testing.TB, kinds []Kind, flags []string) *Cluster {
	t.Helper()
	c := PrepareCluster(t, len(kinds), flags...)
	c.Start(t, kinds...)
	return c
}

// PrepareCluster gives members names, ports and places for their directories, which do not exist yet, and starts none.
func PrepareCluster(t testing.TB, members int, flags ...string) *Cluster {
	t.Helper()
	return prepareCluster(t, members, nil, Identity{}, flags)
}

// PrepareSecureCluster is PrepareCluster with TLS for clients and peers. The lab's own requests present the certificate of root.
func PrepareSecureCluster(t testing.TB, ca *certtest.Authority, members int, flags ...string) *Cluster {
	t.Helper()
	server, root := ca.Issue("server"), ca.Issue("root")
	return prepareCluster(t, members, ca, Identity{Certificate: &root}, slices.Concat(
		launch.TLSFlags("", server.Cert, server.Key, ca.CA()), launch.TLSFlags("peer-", server.Cert, server.Key, ca.CA()),
		[]string{"--peer-client-cert-auth"}, flags))
}

// PrepareClientTLSCluster is PrepareSecureCluster without TLS between peers, as StartRelayed needs it.
func PrepareClientTLSCluster(t testing.TB, ca *certtest.Authority, members int, flags ...string) *Cluster {
	t.Helper()
	server, root := ca.Issue("server"), ca.Issue("root")
	c := prepareCluster(t, members, ca, Identity{Certificate: &root}, append(launch.TLSFlags("", server.Cert, server.Key, ca.CA()), flags...))
	for _, m := range c.Members {
		m.PeerURL = strings.Replace(m.PeerURL, "https:", "http:", 1)
	}
	launch.Bootstrap(c.Members...)
	c.Initial = launch.InitialCluster(c.Members)
	return c
}

// prepareCluster uses TLS if there is a CA.
func prepareCluster(t testing.TB, members int, ca *certtest.Authority, as Identity, flags []string) *Cluster {
	t.Helper()
	c, scheme := &Cluster{}, "http"
	if ca != nil {
		scheme = "https"
	}
	for i := range members {
		process, err := launch.New(t.Context(), fmt.Sprint("m", i), "", t.TempDir(), scheme)
		must(t, err)
		process.Token, process.Flags = Token, flags
		m := &Member{Member: process, Endpoint: process.Endpoint(), As: as, authority: ca}
		t.Cleanup(func() { m.cleanUp(t) })
		c.Members = append(c.Members, m)
	}
	launch.Bootstrap(c.Members...)
	c.Initial = launch.InitialCluster(c.Members)
	return c
}

// Newcomer prepares a member that is not part of the cluster, for a test that adds it. In a secure cluster it needs the TLS flags.
func (c *Cluster) Newcomer(t testing.TB, flags ...string) *Member {
	t.Helper()
	m := prepareCluster(t, 1, c.Members[0].authority, c.Members[0].As, flags).Members[0]
	c.made++
	m.Name = fmt.Sprint("new", c.made)
	return m
}

// Discover lets members find each other by these flags instead of --initial-cluster. It has to come before their first start.
func (c *Cluster) Discover(flags ...string) {
	for _, m := range c.Members {
		m.Discovery, m.Token = flags, ""
	}
}

// Speak lets the lab ask the members as somebody else from now on, as it must once auth is enabled.
func (c *Cluster) Speak(as Identity) {
	for _, m := range c.Members {
		m.As = as
	}
}

// Start runs every member as the kind in its place, and waits until all of them answer.
func (c *Cluster) Start(t testing.TB, kinds ...Kind) {
	t.Helper()
	for i, m := range c.Members {
		m.start(t, kinds[i])
	}
	for _, m := range c.Members {
		m.awaitReady(t)
	}
}

// StartOne runs a single member, with more flags if there are any.
func StartOne(t testing.TB, kind Kind, flags ...string) *Member {
	t.Helper()
	return startCluster(t, []Kind{kind}, flags).Members[0]
}
