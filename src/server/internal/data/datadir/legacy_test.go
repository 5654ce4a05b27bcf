package datadir

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/membershippb"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/wal"
)

func v2Put(path, value string) (data []byte) {
	for i, text := range []string{"PUT", path, value} {
		data = protowire.AppendString(protowire.AppendTag(data, protowire.Number(i+2), protowire.BytesType), text)
	}
	return data
}

// writeLog creates a WAL that adds members and continues with the requests of a leader.
func writeLog(g Gomega, cfg *config.Config, members uint64, requests [][]byte) {
	var entries []*raftpb.Entry
	for id := uint64(1); id <= members; id++ {
		data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: new(id)})
		g.Expect(err).NotTo(HaveOccurred())
		entries = append(entries, &raftpb.Entry{Index: new(id), Term: new(uint64(1)), Type: raftpb.EntryConfChange.Enum(), Data: data})
	}
	for _, data := range requests {
		entries = append(entries, &raftpb.Entry{Index: new(uint64(len(entries) + 1)), Term: new(uint64(2)), Data: data})
	}
	g.Expect(os.MkdirAll(cfg.SnapDir(), dirMode)).To(Succeed())
	log, err := wal.Create(cfg.WALPath(), nil, wal.Options{SegmentBytes: 4096})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(log.Append(&raftpb.HardState{Term: new(uint64(2)), Commit: new(uint64(len(entries)))}, entries)).To(Succeed())
	g.Expect(log.Close()).To(Succeed())
}

func TestOldCluster(t *testing.T) {
	version := func(v string) []byte { return v2Put("/0/version", v) }
	published := v2Put("/0/members/1/attributes", "{}")
	undecided, _ := (&pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.0.0"}}).MarshalVT()
	for name, tt := range map[string]struct {
		members             uint64
		log                 [][]byte
		stored              string
		term                uint64
		force, ran, refused bool
	}{
		"3.4":                      {members: 3, log: [][]byte{nil}, stored: "3.4.0"},
		"3.3":                      {members: 2, log: [][]byte{nil}, stored: "3.3.0", refused: true},
		"3.4, not flushed":         {members: 3, log: [][]byte{version("3.4.0")}},
		"3.4 without a version":    {members: 3, log: [][]byte{published}, refused: true},
		"3.4 with a member down":   {members: 3, log: [][]byte{version("3.0.0")}, stored: "3.0.0", refused: true},
		"3.3 alone":                {members: 1, log: [][]byte{version("3.3.0")}},
		"3.3 forced to be alone":   {members: 3, log: [][]byte{version("3.3.0")}, force: true},
		"3.3 restored":             {members: 3, stored: "3.3.0"},
		"3.3 restored and started": {members: 3, log: [][]byte{nil}, stored: "3.3.0", term: 2},
		"upgraded, not flushed":    {members: 3, log: [][]byte{version("3.3.0"), version("3.4.0"), published}, stored: "3.3.0"},
		"replaying an old log":     {members: 3, log: [][]byte{version("3.3.0")}, ran: true},
		"new":                      {members: 3, log: [][]byte{nil}},
		"new with a member down":   {members: 3, log: [][]byte{undecided}},
		"3.5 with a member down":   {members: 3, log: [][]byte{version("3.0.0")}, stored: "3.0.0", term: 2},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			cfg := config.Default()
			cfg.DataDir, cfg.Storage.ForceNewCluster = t.TempDir(), tt.force
			writeLog(g, cfg, tt.members, tt.log)
			if tt.ran {
				g.Expect(os.WriteFile(filepath.Join(cfg.WALPath(), wal.LineageFiles[0]), nil, 0o600)).To(Succeed())
			}
			if tt.stored != "" {
				b, err := backend.Open(backend.Options{Path: dbPath(cfg)})
				g.Expect(err).NotTo(HaveOccurred())
				schema.PutClusterVersion(b, tt.stored)
				b.Commit(backend.Applied{Index: tt.members + uint64(min(len(tt.log), 1)), Term: tt.term})
				g.Expect(b.Close()).To(Succeed())
			}
			if _, err := Check(vfs.OS(), cfg); tt.refused {
				g.Expect(err).To(MatchError(ContainSubstring("cluster version below 3.4")))
			} else {
				g.Expect(err).NotTo(HaveOccurred())
			}
		})
	}
}

func TestFirstVersionOfALogWithoutSnapshot(t *testing.T) {
	v2 := func(v string) []byte { return v2Put("/0/version", v) }
	v3 := func(v string) []byte {
		data, _ := (&pb.InternalRaftRequest{ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: v}}).MarshalVT()
		return data
	}
	for want, log := range map[string][][]byte{
		"":      {nil, v2Put("/1/key", "3.4.0"), []byte("damaged")},
		"3.4.0": {nil, v2("3.0.0"), v2Put("/0/members/1/attributes", "{}"), v2("3.4.0"), v3("3.7.0")},
		"3.6.0": {v3("3.0.0"), v3("3.6.0"), v3("3.7.0")},
		"3.7.0": {v3("3.7.0"), nil},
	} {
		var entries []*raftpb.Entry
		for _, data := range log {
			entries = append(entries, &raftpb.Entry{Data: data})
		}
		NewWithT(t).Expect(firstVersion(nil, entries)).To(Equal(want))
	}
}
