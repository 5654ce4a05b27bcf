package main

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
)

func TestRestartsAreBounded(t *testing.T) {
	w := NewWithT(t)
	p, now, failure := &process{cfg: config.Default()}, time.Now(), damage.Errorf(damage.Database, "wrong checksum")
	for hour := range 3 {
		w.Expect(p.countRestart(now.Add(time.Duration(hour)*time.Hour), failure)).To(Succeed())
	}
	w.Expect(p.countRestart(now.Add(23*time.Hour), failure)).To(MatchError(And(ContainSubstring("wrong checksum"), ContainSubstring("4 times"))))
	w.Expect(p.countRestart(now.Add(24*time.Hour), failure)).To(Succeed(), "the first restart no longer counts")
	p.cfg.Storage.MaxRepairs = 0
	w.Expect(p.countRestart(now.Add(100*time.Hour), failure)).To(MatchError(ContainSubstring("--max-repairs=0")))
}

// Fault 338. A start without the flag would allow the next process to force a new cluster again.
func TestRestartKeepsTheRecordOfAForcedCluster(t *testing.T) {
	w := NewWithT(t)
	cfg := config.Default()
	cfg.DataDir, cfg.Storage.ForceNewCluster = t.TempDir(), true
	cfg.ListenPeerURLs, cfg.ListenClientURLs = nil, nil
	cfg.Cluster.InitialCluster = cfg.Name + "=" + cfg.Cluster.InitialAdvertisePeerURLs[0].String()
	p := &process{cfg: cfg, log: zap.NewNop(), manager: newServiceManager(zap.NewNop())}
	for range 2 {
		server, err := p.start(t.Context())
		w.Expect(err).NotTo(HaveOccurred())
		_, again := p.stopForRestart(server, errStartOver)
		w.Expect(again).To(BeTrue())
		w.Expect(layout.Forced.Path(cfg.MemberDir())).To(BeARegularFile())
	}
}
