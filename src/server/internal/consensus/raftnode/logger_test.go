package raftnode

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestMisleadingMessagesOfRaftAreDemoted(t *testing.T) {
	core, logs := observer.New(zap.DebugLevel)
	l := raftLogger{zap.New(core).Sugar()}
	l.Infof("%x became leader", 1)
	l.Infof("entry at index %d missing from unstable log; ignoring", 7)
	l.Warning("no quorum")
	l.Warningf("%x stepped down", 1)
	l.Warningf("%x would exceed uncommitted entry size limit", 1)
	var lines []string
	for _, e := range logs.All() {
		lines = append(lines, e.Level.String()+": "+e.Message)
	}
	NewWithT(t).Expect(lines).To(HaveExactElements(
		"info: 1 became leader", "debug: entry at index 7 missing from unstable log; ignoring",
		"warn: no quorum", "warn: 1 stepped down", "debug: 1 would exceed uncommitted entry size limit"))
}
