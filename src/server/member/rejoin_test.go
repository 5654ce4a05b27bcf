package member

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// wipe stops a member and takes its data directory away. It returns a function that puts the directory back.
func (c *trio) wipe(t *testing.T, i int) (putBack func()) {
	t.Helper()
	c.stop(i)
	aside := filepath.Join(t.TempDir(), "aside")
	NewWithT(t).Expect(os.Rename(c.cfgs[i].DataDir, aside)).To(Succeed())
	return func() {
		c.stop(i)
		NewWithT(t).Expect(os.RemoveAll(c.cfgs[i].DataDir)).To(Succeed())
		NewWithT(t).Expect(os.Rename(aside, c.cfgs[i].DataDir)).To(Succeed())
	}
}

// backUp restarts a member, and copies its directory in between. It returns a function that stops it and puts the copy back.
func (c *trio) backUp(t *testing.T, i int) (rollBack func()) {
	t.Helper()
	original := c.cfgs[i].DataDir
	c.stop(i)
	c.cfgs[i].DataDir = filepath.Join(t.TempDir(), "continued")
	copyDir(t, original, c.cfgs[i].DataDir)
	c.start(t, i)
	return func() {
		c.stop(i)
		c.cfgs[i].DataDir = original
	}
}

// expectServes waits until a member votes and has a key.
func expectServes(t *testing.T, m *Member, key, value string) {
	t.Helper()
	w := NewWithT(t)
	w.Eventually(m.Ready(), soon).Should(BeClosed())
	w.Eventually(m.reasons, soon).Should(BeEmpty())
	w.Expect(m.ReadIndex(t.Context())).To(Succeed())
	w.Expect(m.get(t, key)).To(Equal(value))
}

// expectExit starts a member that must fail, and returns the error.
func expectExit(t *testing.T, cfg *config.Config) error {
	t.Helper()
	fatal := make(chan error, 1)
	m, err := Start(withDefaults(t, Options{Config: cfg, Fatal: func(err error) { fatal <- err }}))
	if err != nil {
		return err
	}
	defer m.Stop()
	NewWithT(t).Eventually(fatal, soon).Should(Receive(&err))
	return err
}

// etcd#10166, bitnami/charts#15783
func TestForgetfulMemberRejoins(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"emptied", "rolled back", "without its lineage"} {
		runSimulated(t, how, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, nil)
			c.start(t, 0, 1, 2)
			id, rollBack := c.members[1].ID, c.backUp(t, 1)
			c.members[1].put(t, "a", "1")
			switch how {
			case "emptied":
				c.wipe(t, 1)
			case "rolled back":
				rollBack()
			default:
				c.stop(1)
				for _, name := range wal.LineageFiles {
					w.Expect(os.Remove(filepath.Join(c.cfgs[1].WALPath(), name))).To(Succeed())
				}
			}
			c.launch(t, 1)
			expectServes(t, c.members[1], "a", "1")
			w.Expect(c.members[1].ID).To(Equal(id))

			c.stop(0)
			c.members[1].put(t, "needs", "its vote")
			c.stop(1)
			c.start(t, 1)
			expectServes(t, c.members[1], "needs", "its vote")
		})
	}
}

// dragonboat#256, KAFKA-14077: the write is on member 0 alone, and the other two come up first.
func TestForgetfulMemberDoesNotElectAStaleOne(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"emptied", "rolled back"} {
		runSimulated(t, how, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, nil)
			c.start(t, 0, 1, 2)
			forget := c.backUp(t, 1)
			w.Eventually(c.members[2].Topology.ActiveSince, soon).WithArguments(c.members[1].ID).ShouldNot(BeZero(), "it has met the new process")
			c.stop(2)
			c.members[0].put(t, "acknowledged", "yes")
			if forget(); how == "emptied" {
				c.wipe(t, 1)
			}
			c.stop(0)

			c.launch(t, 1)
			c.launch(t, 2)
			w.Eventually(c.members[1].NotFounded, soon).Should(MatchError(And(HavePrefix(errs.ErrRejoining.Error()), ContainSubstring("--force-new-cluster"))))
			w.Eventually(func() []error { return c.members[2].Status().PeerProblems }, soon).Should(HaveLen(1))
			w.Expect(c.members[1].Snapshots.OpenDatabase()).Error().To(MatchError(errs.ErrRejoining))
			w.Consistently(c.members[2].Node.Leader, 3*c.cfgs[2].Raft.ElectionTimeout).Should(BeZero())

			c.launch(t, 0)
			for _, m := range c.members {
				expectServes(t, m, "acknowledged", "yes")
			}
		})
	}
}

// Volumes that failed to mount come back.
func TestOriginalDirectoriesAreAcceptedUntilAMemberHasRejoined(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.members[0].put(t, "a", "1")
		putBack := []func(){c.wipe(t, 1), c.wipe(t, 2)}
		for i := range putBack {
			c.launch(t, i+1)
			w.Eventually(c.members[i+1].NotFounded, soon).Should(MatchError(errs.ErrRejoining))
		}
		c.stop(1)
		forced := *c.cfgs[1]
		forced.Storage.ForceNewCluster = true
		w.Expect(startError(t, &forced)).To(MatchError(ContainSubstring("this member lost its data")))

		putBack[0]()
		c.launch(t, 1)
		expectServes(t, c.members[2], "a", "1")

		// Now the original is the old copy.
		c.members[2].put(t, "a", "2")
		putBack[1]()
		c.launch(t, 2)
		expectServes(t, c.members[2], "a", "2")
	})
}

// camunda#30290
func TestIntactMemberKeepsItsDataFromAForgetfulMajority(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"emptied", "rolled back"} {
		runSimulated(t, how, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, func(cfg *config.Config) {
				cfg.Raft.SnapshotCount, cfg.Raft.SnapshotCatchupEntries = 5, 1
			})
			c.start(t, 0, 1, 2)
			older := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
			if how == "rolled back" {
				for i := range c.members {
					c.stop(i)
					copyDir(t, c.cfgs[i].DataDir, older[i])
				}
				c.start(t, 0, 1, 2)
			}
			// Both histories may reach the same term. A member that has skipped its start learns its checksum from the next report.
			w.Eventually(func() uint32 {
				c.members[0].put(t, "only", "copy")
				spans := c.members[0].Fence.State().History.Spans
				return spans[len(spans)-1].Sum
			}, soon).ShouldNot(BeZero())
			for i := range c.members {
				c.stop(i)
			}
			c.cfgs[1].DataDir, c.cfgs[2].DataDir = older[1], older[2]
			c.start(t, 1, 2)
			for range 30 {
				c.members[1].put(t, "new", "history")
			}

			c.launch(t, 0)
			w.Eventually(c.members[0].NotFounded, soon).Should(MatchError(And(HavePrefix(errs.ErrDiverged.Error()), ContainSubstring("--force-new-cluster"))))
			w.Eventually(func() []error { return c.members[1].Status().PeerProblems }, soon).Should(HaveLen(1))
			c.members[1].put(t, "new", "history")
			w.Expect(c.members[0].get(t, "new")).To(BeEmpty())

			for i := range c.members {
				c.stop(i)
			}
			c.cfgs[0].Storage.ForceNewCluster = true
			c.launch(t, 0)
			expectServes(t, c.members[0], "only", "copy")
		})
	}
}

func TestSecondProcessDoesNotDisplaceAMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		old := c.cfgs[1].DataDir
		c.backUp(t, 1)
		for _, dir := range []string{t.TempDir(), old} {
			second := *c.cfgs[1]
			second.DataDir = dir
			w.Expect(expectExit(t, &second)).To(MatchError(ContainSubstring("another process is running as this member")))
		}
		c.stop(0)
		c.members[1].put(t, "needs", "its vote")
		w.Expect(c.members[1].reasons()).To(BeEmpty())
	})
}

// asEtcd makes a member look like one that does not know package fence.
func (c *trio) asEtcd(i int) {
	handler := c.members[i].PeerHandler()
	front := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case peerhttp.LineagePath:
			http.NotFound(w, r)
		case "/members":
			membership.Handler(c.members[i].Store.Cluster(), c.members[i].ClusterID).ServeHTTP(w, r)
		default:
			handler.ServeHTTP(w, r)
		}
	})
	c.ports[i].serve(front)
}

func TestForgetfulMemberExitsIfItMayNotRejoin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		rollBack := c.backUp(t, 1)
		c.members[1].put(t, "a", "1")
		rollBack()
		c.cfgs[1].Cluster.AutoRejoin = false
		w.Expect(expectExit(t, c.cfgs[1])).To(MatchError(And(ContainSubstring("lacks entries that it has acknowledged"), ContainSubstring("--auto-rejoin"))))
		c.wipe(t, 1)
		w.Expect(expectExit(t, c.cfgs[1])).To(MatchError(ContainSubstring("has already been bootstrapped")))

		c.cfgs[1].Cluster.AutoRejoin = true
		c.stop(2)
		c.asEtcd(0)
		w.Expect(expectExit(t, c.cfgs[1])).To(MatchError(ContainSubstring("has already been bootstrapped")))
		w.Expect(c.cfgs[1].DataDir).NotTo(BeADirectory())
	})
}

// The flags of an initial member still say "new" after it was replaced.
func TestReplacedInitialMemberUsesItsNewID(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		c.members[0].put(t, "a", "1")
		removed := c.members[1].ID
		c.wipe(t, 1)
		leader := c.members[c.awaitLeader(t)]
		_, err := leader.Reconfig.Remove(soonCtx(t), removed)
		w.Expect(err).NotTo(HaveOccurred())
		w.Expect(startError(t, c.cfgs[1])).To(MatchError(ContainSubstring("was removed from cluster")))
		w.Expect(c.cfgs[1].DataDir).NotTo(BeADirectory())

		added, _, err := leader.Reconfig.Add(soonCtx(t), []string{c.ports[1].url}, false)
		w.Expect(err).NotTo(HaveOccurred())
		for range 2 { // at first it joins, then it rejoins
			c.launch(t, 1)
			w.Expect(c.members[1].ID).To(Equal(added.ID))
			expectServes(t, c.members[1], "a", "1")
			c.wipe(t, 1)
		}
	})
}

// An initial member that reaches no peer cannot know that it was removed.
func TestRemovedIDDoesNotStayOnAFreshVolume(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		removed := c.members[1].ID
		c.wipe(t, 1)
		leader := c.members[c.awaitLeader(t)]
		_, err := leader.Reconfig.Remove(soonCtx(t), removed)
		w.Expect(err).NotTo(HaveOccurred())
		added, _, err := leader.Reconfig.Add(soonCtx(t), []string{c.ports[1].url}, true)
		w.Expect(err).NotTo(HaveOccurred())
		leader.put(t, "a", "1")
		c.stop(0)
		c.stop(2)

		c.launch(t, 1)
		w.Expect(c.members[1].ID).To(Equal(removed))
		c.start(t, 0, 2)
		w.Eventually(c.members[1].Links.Removed(), soon).Should(BeClosed())
		c.stop(1)
		c.launch(t, 1)
		w.Expect(c.members[1].ID).To(Equal(added.ID))
		expectServes(t, c.members[1], "a", "1")
	})
}

// grownTrio starts the first member as a cluster of one, as kubeadm does, so its flags never list the others.
func grownTrio(t *testing.T) *trio {
	t.Helper()
	w := NewWithT(t)
	c := newTrio(t, nil)
	first, err := config.Parse([]string{
		"--name=m0", "--data-dir=" + t.TempDir(), "--initial-cluster=m0=" + c.ports[0].url, "--initial-advertise-peer-urls=" + c.ports[0].url,
		"--strict-reconfig-check=false",
	}, func(string) (string, bool) { return "", false })
	w.Expect(err).NotTo(HaveOccurred())
	withoutListeners(first)
	c.cfgs[0] = first
	c.start(t, 0)
	for i := 1; i < 3; i++ {
		_, _, err := c.members[0].Reconfig.Add(soonCtx(t), []string{c.ports[i].url}, false)
		w.Expect(err).NotTo(HaveOccurred())
		c.cfgs[i].Cluster.InitialClusterState = config.ClusterStateExisting
		c.cfgs[i].Cluster.InitialCluster = fmt.Sprintf("%s,m%d=%s", c.cfgs[i-1].Cluster.InitialCluster, i, c.ports[i].url)
		c.start(t, i)
	}
	return c
}

func TestEmptiedFirstMemberOfAGrownClusterRejoins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := grownTrio(t)
		c.members[0].put(t, "a", "1")
		for i := range 2 { // the flags of the second one lack the third
			c.wipe(t, i)
			c.launch(t, i)
			expectServes(t, c.members[i], "a", "1")
		}
	})
}

func TestEmptiedFirstMemberRejoinsWhenItsPeersComeLate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := grownTrio(t)
		c.members[0].put(t, "a", "1")
		c.stopAll()
		c.wipe(t, 0)
		failed := make(chan error, 1)
		c.attach(0, startWith(t, Options{Config: c.cfgs[0], Fatal: func(err error) { failed <- err }}))
		w.Eventually(c.members[0].Ready(), soon).Should(BeClosed())
		c.launch(t, 1)
		w.Eventually(failed, soon).Should(Receive(MatchError(errs.ErrStartOver)))
		c.stop(0)
		c.launch(t, 0)
		w.Eventually(c.members[0].NotFounded, soon).Should(MatchError(errs.ErrRejoining))
		c.launch(t, 2)
		expectServes(t, c.members[0], "a", "1")
		w.Expect(c.members[0].Repairs.Tracker.Status().Found).To(BeEmpty(), "nothing was damaged")
	})
}
