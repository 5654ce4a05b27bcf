package main

import (
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/config"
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
