package e2e

import (
	"encoding/binary"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

// Each archive is the data directory of a released server that was killed right after its last write, so the WAL is ahead of the
// database. The hashes are what that server reported. Never regenerate the archives.
var _ = DescribeTable("a data directory of a released version opens whole", essential, func(commit string, hash uint32) {
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		Skip("its database is little-endian")
	}
	m := prepareCluster(func(dir string) { unpack(filepath.Join("testdata", "quoin-"+commit+".tar.gz"), dir) }).Members[0]
	as := func(user string) *client.Client {
		cl, err := client.New(client.Config{Endpoints: []string{m.ClientURL}, Username: user, Password: "secret", Logger: zap.NewNop()})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(cl.Close)
		return cl
	}
	root, alice, ctx := as("root"), as("alice"), within(time.Minute)
	holds := func(value string) OmegaMatcher { return HaveField("Kvs", ConsistOf(HaveField("Value", []byte(value)))) }

	Expect(root.HashKV(ctx, m.ClientURL, 0)).To(And(HaveField("Hash", hash), HaveField("HashRevision", int64(34)),
		HaveField("CompactRevision", int64(20))))
	Expect(root.Get(ctx, "last")).To(holds("write"))
	Expect(alice.Get(ctx, "key0", client.WithRev(31))).To(holds("value30"))
	Expect(alice.Get(ctx, "last")).Error().To(MatchError(rpctypes.ErrPermissionDenied))
	leases, err := root.Leases(ctx)
	Expect(err).NotTo(HaveOccurred())
	Expect(leases.Leases).To(HaveLen(1))
	Expect(root.TimeToLive(ctx, leases.Leases[0].ID, client.WithAttachedKeys())).To(And(
		HaveField("GrantedTTL", int64(86400)), HaveField("Keys", [][]byte{[]byte("leased")})))
	Expect(root.Put(ctx, "next", "write")).To(HaveField("Header.Revision", int64(35)))
},
	Entry(nil, "b5f0f24", uint32(812993578)),
	Entry(nil, "32db2ab", uint32(345355238)),
	Entry(nil, "371b5ae", uint32(1224636051)),
	Entry(nil, "dea698f", uint32(2689377712)),
	Entry(nil, "c3b41a3", uint32(849092275)),
)
