package embed

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/damage"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/safety/repair"
)

func TestEmbeddedMemberReportsDamageAndRepairsAtItsNextStart(t *testing.T) {
	w := NewWithT(t)
	cfg, value := settings(t), append([]byte("the right value"), make([]byte, 8<<10)...) // large enough for a page of its own
	get := func(s *Server) (*pb.RangeResponse, error) {
		return pb.NewKVClient(connect(t, s.ClientAddrs()[0].String())).Range(t.Context(), &pb.RangeRequest{Key: []byte("k")})
	}
	s := startServing(t, cfg)
	_, err := pb.NewKVClient(connect(t, s.ClientAddrs()[0].String())).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: value})
	w.Expect(err).NotTo(HaveOccurred())
	s.Stop()

	s = startServing(t, cfg)
	path := filepath.Join(cfg.SnapDir(), "db")
	data, err := os.ReadFile(path)
	w.Expect(err).NotTo(HaveOccurred())
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	w.Expect(err).NotTo(HaveOccurred())
	for at := bytes.LastIndex(data, value); at >= 0; at = bytes.LastIndex(data[:at], value) {
		w.Expect(f.WriteAt([]byte("T"), int64(at))).To(Equal(1))
	}
	w.Expect(f.Close()).To(Succeed())
	_, err = get(s)
	w.Expect(err).To(MatchError(ContainSubstring(errs.ErrDamaged.Error())))
	w.Eventually(s.Failed(), "30s").Should(Receive(WithTransform(damage.As, HaveField("Path", path))))
	s.Stop()

	w.Expect(get(startServing(t, cfg))).To(HaveField("Kvs", ConsistOf(HaveField("Value", value))))
}

func TestStartThatFindsNoDamageEndsTheRepair(t *testing.T) {
	w := NewWithT(t)
	var repairs repair.Tracker
	repairs.Found(damage.Errorf(damage.Database, "a bit flipped in memory"))
	s, err := StartWith(settings(t), Options{Repairs: &repairs})
	w.Expect(err).NotTo(HaveOccurred())
	defer s.Stop()
	w.Expect(repairs.Status().Current).To(BeNil())
	w.Expect(s.Wait(t.Context())).To(Succeed())
	_, err = pb.NewKVClient(connect(t, s.ClientAddrs()[0].String())).Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
	w.Expect(err).NotTo(HaveOccurred(), "the member has taken the port back")
}
