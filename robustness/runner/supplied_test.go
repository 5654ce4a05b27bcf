//go:build linux

package runner

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/scenario"
)

// fakeServer writes a script that runs commands, in a directory with the given companions, and identifies it as a server.
func fakeServer(t *testing.T, commands string, companions ...string) history.Binary {
	t.Helper()
	g := NewWithT(t)
	dir := t.TempDir()
	for _, name := range append(companions, "server") {
		g.Expect(os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+commands+"\n"), 0o755)).To(Succeed())
	}
	b, err := binaries.Server(t.Context(), filepath.Join(dir, "server"))
	g.Expect(err).NotTo(HaveOccurred())
	return b
}

func TestOnlyQuoinAmongBuiltServers(t *testing.T) {
	g := NewWithT(t)
	for _, s := range scenario.All() {
		g.Expect(!s.Disk || Options{Scenario: s}.OnlyQuoin()).To(BeTrue(), "%s must keep the strict disk", s.Name)
		g.Expect(Options{Scenario: s, Members: scenario.Releases()}.OnlyQuoin()).To(BeTrue())
		g.Expect(Options{Scenario: s, Members: []string{scenario.Quoin, scenario.Etcd}}.OnlyQuoin()).To(BeFalse())
	}
}

func TestSuppliedServers(t *testing.T) {
	const quoinVersion = "echo 'etcd Version: 3.7.5'; echo 'quoin Version: 0.1.0'"
	quoin, alone := fakeServer(t, quoinVersion, proxyName, utlName), fakeServer(t, quoinVersion)
	etcd := fakeServer(t, "echo 'etcd Version: 3.7.5'")
	old := fakeServer(t, `[ "$1" = --version ] && echo 'etcd Version: 3.5.21'`)
	vendor := fakeServer(t, "echo 'kv 9'")
	type servers = []history.Binary
	for _, test := range []struct {
		scenario         string
		servers          servers
		members, skipped string
	}{
		{"kill-leader", servers{vendor}, "other other other", ""},
		{"kill-leader", servers{etcd, quoin}, "etcd quoin etcd", ""},
		{"mixed-versions", servers{etcd, quoin}, "quoin etcd quoin", ""},
		{"upgrade", servers{quoin, etcd}, "etcd etcd etcd", ""},
		{"wipe-one", servers{quoin}, "quoin quoin quoin", ""},
		{"proxy-kill", servers{etcd, quoin}, "etcd quoin etcd", ""},
		{"restart-storm", servers{etcd}, "etcd etcd etcd", ""},
		{"restart-storm", servers{old}, "", "etcd 3.5.21 does not accept --snapshot-count"},
		{"upgrade", servers{etcd}, "", "that is quoin"},
		{"releases", servers{quoin}, "", "that is quoin 0."},
		{"mixed-36", servers{quoin, etcd}, "", "that is etcd 3.6"},
		{"wipe-one", servers{quoin, etcd}, "", "quoin on every member"},
		{"overload-reads", servers{alone}, "quoin quoin quoin", ""},
		{"overload-reads", servers{etcd}, "", "quoin on every member"},
		{"wipe-one", servers{alone}, "", "needs quoinutl"},
		{"proxy-kill", servers{alone}, "", "needs quoin-proxy"},
		{"clock-jumps", servers{quoin}, "", "quoin's source"},
	} {
		t.Run(test.scenario, func(t *testing.T) {
			g := NewWithT(t)
			found, err := scenario.Find(test.scenario)
			g.Expect(err).NotTo(HaveOccurred())
			o := Options{Scenario: found[0], Plan: found[0].Plan(1), Servers: test.servers}
			reason := o.skipReason(t.Context())
			if test.skipped != "" {
				g.Expect(reason).To(ContainSubstring(test.skipped))
				return
			}
			g.Expect(reason).To(BeEmpty())
			members, _ := o.suppliedMembers()
			var names []string
			for _, b := range members {
				names = append(names, b.Name)
			}
			g.Expect(strings.Join(names, " ")).To(Equal(test.members))
		})
	}
}

func TestSuppliedFlagsFallBackToTheExperimentalName(t *testing.T) {
	g := NewWithT(t)
	both := fakeServer(t, "echo 'quoin Version: 0.1.0'")
	old := fakeServer(t, `[ "$1" != --b=2 ] && echo 'etcd Version: 3.5.37'`)
	o := Options{Scenario: scenario.Scenario{Members: []string{scenario.Quoin, scenario.Quoin}, Flags: []string{"--a=1", "--b=2"}}}
	o.Servers = []history.Binary{both}
	g.Expect(o.suppliedFlags(t.Context())).To(Equal([]string{"--a=1", "--b=2"}))
	o.Servers = []history.Binary{both, old}
	g.Expect(o.suppliedFlags(t.Context())).To(Equal([]string{"--a=1", "--experimental-b=2"}))
}
