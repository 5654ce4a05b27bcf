package member

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/bbolt"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/encoding/protowire"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/consensus/raftnode"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/legacy"
	"quoin.dev/storage/state/membership"
)

// v2Entry encodes a v2 API request as etcd 3.5 does, including the fields that are zero.
func v2Entry(method, path, value string) []byte {
	data := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), 7001)
	for i, text := range []string{method, path, value} {
		data = protowire.AppendString(protowire.AppendTag(data, protowire.Number(2+i), protowire.BytesType), text)
	}
	for _, number := range []protowire.Number{5, 7, 9, 10, 11, 12, 13, 14, 15, 16} {
		data = protowire.AppendVarint(protowire.AppendTag(data, number, protowire.VarintType), 0)
	}
	return data
}

// after35 returns the configuration of a killed etcd 3.5 member, whose last entries are only in the WAL. Its cluster has a learner that
// never started.
func after35(t *testing.T, last func(learner uint64) [][]byte) (cfg *config.Config, learner uint64) {
	t.Helper()
	w := NewWithT(t)
	cfg = singleConfig(t)
	withoutReconfigCheck(cfg)
	m := startReady(t, cfg)
	m.awaitVersion(t, "3.7.0")
	m.put(t, "k", "v")
	added, _, err := m.Reconfig.Add(soonCtx(t), []string{"http://127.0.0.1:2"}, true)
	w.Expect(err).NotTo(HaveOccurred())
	m.Stop()
	appendTo(t, m, func(term, next uint64) (entries []*raftpb.Entry) {
		for i, data := range last(added.ID) {
			entries = append(entries, &raftpb.Entry{Index: new(next + uint64(i)), Term: new(term), Data: data})
		}
		return entries
	})
	return cfg, added.ID
}

// etcd#22804: etcd 3.5's v2 requests for the cluster version and member attributes are applied. Reads and expirations are ignored.
func TestRequestsOfEtcd35(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg, learner := after35(t, func(learner uint64) [][]byte {
			return [][]byte{
				v2Entry("PUT", "/0/version", "3.5.0"), v2Entry("QGET", "", ""), v2Entry("SYNC", "", ""),
				v2Entry("PUT", fmt.Sprintf("/0/members/%x/attributes", learner), `{"name":"old","clientURLs":["http://127.0.0.1:3"]}`),
				v2Entry("PUT", "/0/members/123/attributes", `{"name":"removed"}`),
			}
		})
		for range 2 {
			m := startReady(t, cfg)
			w.Expect([]string{m.Store.Cluster().Version(), m.Store.StorageVersion()}).To(Equal([]string{"3.5.0", ""}), "the learner's version is unknown")
			w.Expect(m.get(t, "k")).To(Equal("v"))
			w.Expect(m.Topology.Members()).To(HaveLen(2))
			now, _ := m.Store.Cluster().Member(learner)
			w.Expect(now).To(Equal(membership.Member{
				ID: learner, Name: "old", PeerURLs: []string{"http://127.0.0.1:2"}, ClientURLs: []string{"http://127.0.0.1:3"}, IsLearner: true,
			}))
			m.Stop()
		}
	})
}

func TestV2KeysNeedConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for _, consent := range []string{"export", "flag"} {
			w := NewWithT(t)
			cfg := heldAt(t, legacy.Etcd35, nil, v2Entry("PUT", "/1/foo", "bar"), v2Entry("PUT", "/1/deleted", "x"), v2Entry("DELETE", "/1/deleted", ""))
			openAsEtcd(t, cfg)
			export := filepath.Join(cfg.DataDir, layout.V2Keys)
			for _, wrong := range []string{"", `{"key":"/foo","value":"older"}`, `{"key":"/foo","val`} {
				w.Expect(os.WriteFile(export, []byte(wrong), 0o600)).To(Succeed())
				w.Expect(startError(t, cfg)).To(MatchError(ContainSubstring("quoinutl export-v2")))
			}
			if cfg.Storage.DropV2 = consent == "flag"; consent == "export" {
				w.Expect(os.WriteFile(export, []byte(`{"key":"/foo","value":"bar"}`), 0o600)).To(Succeed())
			}
			m := startReady(t, cfg)
			w.Eventually(m.lastSnapshot, soon).Should(BeNumerically(">=", m.dir.V2.Checked))
			m.Stop()

			cfg.Storage.DropV2 = false
			w.Expect(os.Remove(export)).To(Succeed())
			w.Expect(startReady(t, cfg).get(t, "k")).To(Equal("v"), "only the first start needs the consent")
		}
	})
}

// openAsEtcd commits a transaction without quoin's checksums, as every start of etcd does.
func openAsEtcd(t *testing.T, cfg *config.Config) {
	t.Helper()
	db, err := bbolt.Open(dbOf(cfg), 0o600, &bbolt.Options{NoFreelistSync: true})
	noError(t, err)
	noError(t, db.Update(func(*bbolt.Tx) error { return nil }))
	noError(t, db.Close())
}

func expectV2Warning(t *testing.T, logs *observer.ObservedLogs) {
	t.Helper()
	NewWithT(t).Expect(logs.FilterMessageSnippet("does not store v2 keys").FilterField(zap.String("key", "/foo")).All()).NotTo(BeEmpty())
}

func TestV2WriteLeavesTheMemberServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := heldAt(t, legacy.Etcd35, nil)
		core, logs := observer.New(zap.WarnLevel)
		m := startWith(t, Options{Config: cfg, Logger: zap.New(core)})
		w.Eventually(m.ready, soon).Should(BeClosed())
		w.Expect(m.Node.Propose(raftnode.Proposal{Data: v2Entry("PUT", "/1/foo", "bar")})).To(Succeed())
		m.put(t, "k", "later")
		expectV2Warning(t, logs)
		m.Stop()
		m = startReady(t, cfg)
		w.Expect(m.dir.V2Keys).To(Equal(1))
		expectServes(t, m, "k", "later")
	})
}

func TestV2KeyInASnapshotLeavesTheMemberServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := canaryTrio(t)
		c.stop(2)
		for _, m := range c.members[:2] {
			m.Snapshots.Transmit = func(message *raftpb.Message, db io.ReadCloser, size int64) {
				var image struct {
					Root struct{ Children map[string]json.RawMessage }
				}
				if err := json.Unmarshal(message.Snapshot.Data, &image); err != nil {
					t.Error(err)
				}
				image.Root.Children["1"] = []byte(`{"Path":"/1","Children":{"foo":{"Path":"/1/foo","Value":"bar"}}}`)
				message.Snapshot.Data, _ = json.Marshal(image)
				m.transport.SendSnapshot(message, db, size)
			}
		}
		for range os.Getpagesize() / 2048 { // until the entries cost more to send than the database, whose size depends on that of a page
			c.fill(t, 0)
		}
		core, logs := observer.New(zap.WarnLevel)
		c.attach(2, startWith(t, Options{Config: c.cfgs[2], Logger: zap.New(core)}))
		c.expectRepaired(t, 2, 0)
		expectV2Warning(t, logs)
	})
}
