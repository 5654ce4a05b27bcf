package autocluster

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
)

func agent(t *testing.T, name, initialCluster string) *Agent {
	a, err := New(Options{
		Name: name, InitialCluster: initialCluster, Token: "t", DataDir: t.TempDir(), FS: vfs.OS(), WALFS: vfs.OS(),
		Client: http.DefaultClient, Logger: zap.NewNop(),
	})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return a
}

const five = "m0=http://e:1,m1=http://d:1,m2=http://c:1,m3=http://b:1,m4=http://a:1"

func TestBootstrapMatchesTheOtherModes(t *testing.T) {
	w := NewWithT(t)
	members, err := membership.ParseInitialCluster("m0=http://e:1,m1=http://d:1,m2=http://c:1", "t")
	w.Expect(err).NotTo(HaveOccurred())
	identity := agent(t, "m1", five).founding(3)
	w.Expect(identity.Members).To(Equal(members))
	w.Expect(identity.ClusterID).To(Equal(membership.ClusterID(membership.IDs(members))))
}

func TestFind(t *testing.T) {
	const others = " 3:0,down 4:0,down"
	for _, c := range []struct {
		name, self, peers string
		served            bool   // the running peers' cluster of three has had a leader
		ownID             uint64 // in the data directory
		want              string // "first", "founds", "joins", "replaced", or a part of the reason
	}{
		{name: "all are empty", self: "m0", peers: "0:3,empty 1:3,empty 2:3,empty" + others, want: "first"},
		{name: "only the first bootstraps", self: "m1", peers: "0:3,empty 1:3,empty 2:3,empty" + others, want: "m0 creates"},
		{name: "a majority is empty", self: "m0", peers: "0:3,empty 1:3,empty 2:3,down" + others, want: "no response from m2"},
		{name: "one is starting", self: "m0", peers: "0:3,empty 1:3,empty 2:3,starting" + others, want: "m2 is starting"},
		{name: "sizes differ", self: "m0", peers: "0:1,empty 1:3,empty 2:3,empty" + others, want: "first"},
		{name: "sizes of initial members differ", self: "m0", peers: "0:3,empty 1:5,empty 2:3,empty" + others, want: "m1 has another"},
		{name: "old data above the size", self: "m0", peers: "0:1,empty 1:1,removed 2:0,down" + others, want: "m1 has the data of a removed"},
		{name: "size 0", self: "m0", peers: "0:0,empty 1:0,empty 2:0,empty" + others, want: "size is 0"},
		{name: "the first has bootstrapped", self: "m1", peers: "0:3,unready 1:5,empty 2:3,empty" + others, want: "founds"},
		{name: "a blank peer may be stale", self: "m1", peers: "0:3,down 1:3,empty 2:3,unready" + others, want: "has no leader"},
		{name: "a lost volume", self: "m0", peers: "0:3,empty 1:3 2:3" + others, served: true, want: "joins"},
		{name: "a lost volume at size 1", self: "m0", peers: "0:1,empty 1:1 2:1" + others, served: true, want: "joins"},
		{name: "a reinstallation", self: "m0", peers: "0:3,empty 1:3,holding 2:3,holding" + others, served: true, want: "are shutting down"},
		{name: "a lost volume in a scale-down", self: "m0", peers: "0:1,empty 1:3,holding 2:3,holding" + others, served: true, want: "joins"},
		{name: "two lost volumes", self: "m0", peers: "0:3,empty 1:3,empty 2:3,unready" + others, served: true, want: "quoinutl recover"},
		{name: "a new member", self: "m3", peers: "0:3 1:3 2:3 3:5,empty 4:0,down", served: true, want: "as a learner"},
		{name: "above the size", self: "m3", peers: "0:3 1:3 2:3 3:3,empty 4:0,down", served: true, want: "does not include"},
		{name: "removed before it had a log", self: "m3", peers: "0:3 1:3 2:3 3:5,empty 4:0,down", served: true, ownID: 7, want: "replaced"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, peers := agent(t, c.self, five), parse(c.peers)
			members := a.founders(3)
			for i := range members {
				if c.served {
					members[i].ClientURLs = []string{"http://client:1"}
				}
			}
			for _, p := range peers {
				if p.is(Running) {
					p.report.ClusterID, p.report.Members = a.clusterID(3), members
				} else if p.is(Empty) {
					p.report.ClusterID = a.clusterID(p.report.Size)
				}
			}
			f := a.find(peers, c.ownID)
			switch {
			case f.replaced:
				f.reason = "replaced"
			case f.first:
				f.reason = "first"
			case f.identity != nil && f.identity.Joins:
				f.reason = "joins"
			case f.identity != nil && f.identity.ClusterID == a.clusterID(3):
				f.reason = "founds"
			}
			NewWithT(t).Expect(f.reason).To(ContainSubstring(c.want))
		})
	}
}

func TestPeersWithoutReportsAreNeverEmpty(t *testing.T) {
	w := NewWithT(t)
	etcd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/members" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set(membership.ClusterIDHeader, "c1")
		_, _ = w.Write([]byte(`[{"id":5,"peerURLs":["http://x:1"]}]`))
	}))
	defer etcd.Close()
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, peerhttp.StartingText, http.StatusServiceUnavailable)
	}))
	defer starting.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer proxy.Close()
	a := agent(t, "m0", "m0=http://127.0.0.1:1,m1="+etcd.URL+",m2="+starting.URL+",m3="+proxy.URL)
	peers := a.ask(t.Context(), a.listed)
	w.Expect(peers[1].report).To(And(HaveField("State", Running), HaveField("ClusterID", uint64(0xc1)), HaveField("Members", HaveLen(1))))
	w.Expect(peers[2].report.State).To(Equal(Starting))
	w.Expect(peers[3].report).To(BeNil(), "a proxy responds for an absent member")
	w.Expect(desiredSize(peers)).To(BeZero())
}

func TestReadSize(t *testing.T) {
	w := NewWithT(t)
	path := filepath.Join(t.TempDir(), "size")
	for text, want := range map[string]int{"3": 3, "\uFEFF 5\r\n": 5, "0\n": 0, "": -1, "6": -1, "-1": -1, "3 5": -1, "three": -1} {
		w.Expect(os.WriteFile(path, []byte(text), 0o600)).To(Succeed())
		size, err := ReadSize(path, 5)
		w.Expect(size).To(Equal(max(want, 0)), text)
		w.Expect(err != nil).To(Equal(want < 0), text)
	}
}

func TestSetAsideTakesTheWALAndKeepsTheNewest(t *testing.T) {
	w := NewWithT(t)
	a := agent(t, "m0", five)
	a.WALDir = t.TempDir()
	older, foreign := filepath.Join(a.DataDir, layout.RemovedPrefix+"20200101T000000.000Z"), filepath.Join(a.DataDir, layout.RemovedPrefix+"mine")
	for _, dir := range []string{a.memberDir(), older, foreign} {
		w.Expect(os.Mkdir(dir, dirMode)).To(Succeed())
	}
	w.Expect(os.WriteFile(filepath.Join(a.WALDir, "0.wal"), []byte("entries"), 0o600)).To(Succeed())
	w.Expect(a.setAside()).To(Succeed())
	w.Expect(os.ReadDir(a.WALDir)).To(BeEmpty())
	w.Expect(older).To(BeADirectory())

	a.pruneAside(int64(len("entries")))
	left, _ := filepath.Glob(filepath.Join(a.DataDir, "*"))
	w.Expect(left).To(And(HaveLen(2), ContainElement(foreign)))
	kept := slices.DeleteFunc(left, func(dir string) bool { return dir == foreign })[0]
	w.Expect(os.ReadFile(filepath.Join(kept, "wal", "0.wal"))).To(BeEquivalentTo("entries"))
	a.pruneAside(1)
	w.Expect(kept).NotTo(BeADirectory())
}
