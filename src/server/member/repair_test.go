package member

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/safety/repair"
	"quoin.dev/storage/snap"
	"quoin.dev/storage/wal"
)

func TestDamagedDatabaseIsFetchedAndTheVoteKept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		db, older := dbOf(c.cfgs[2]), filepath.Join(t.TempDir(), "older")
		c.stop(2)
		copyFile(t, db, older)
		c.startSmall(t, 2)
		for n, corrupt := range []func(){
			func() { flipCanary(t, db) },
			func() { noError(t, os.Remove(db)) },
			func() { noError(t, os.Truncate(db, 0)) },
			func() { noError(t, os.Truncate(db, 10_000)) },
			func() { copyFile(t, older, db) },
		} {
			c.fill(t, 0)
			c.stop(2)
			corrupt()
			if n%2 == 1 {
				c.fill(t, 0) // the peers' databases are then ahead of its WAL
			}
			r := c.startRepairing(t, 2)
			w.Expect(r.wait(t)).To(Succeed(), "damage %d", n)
			c.expectRepaired(t, 2, 0)
			once := map[damage.Kind]uint64{damage.Database: 1}
			w.Expect(r.Status()).To(And(HaveField("Found", once), HaveField("Repaired", once), HaveField("Current", BeNil())))
			w.Expect(c.members[2].incarnation()).To(BeZero())
		}
		w.Expect(setAside(c.cfgs[2], "db")).To(HaveLen(4))
		c.stop(2)
		c.startSmall(t, 2)
		c.stop(1)
		c.members[2].put(t, "needs", "its vote")
	})
}

func TestDamagedWALRejoins(t *testing.T) {
	t.Parallel()
	for name, corrupt := range map[string]func(*testing.T, *config.Config){
		"flipped":           flipWAL,
		"truncated":         func(t *testing.T, cfg *config.Config) { noError(t, os.Truncate(segmentsOf(cfg)[0], 512)) },
		"deleted directory": func(t *testing.T, cfg *config.Config) { noError(t, os.RemoveAll(cfg.WALPath())) },
		"flipped, after a power cut zeroed the record of --wal-dir": func(t *testing.T, cfg *config.Config) {
			noError(t, os.WriteFile(filepath.Join(cfg.MemberDir(), "wal-dir"), make([]byte, len("default\n")), 0o600))
			flipWAL(t, cfg)
		},
		"deleted, and a flipped database": func(t *testing.T, cfg *config.Config) {
			noError(t, os.Remove(segmentsOf(cfg)[0]))
			flipDatabase(t, cfg)
		},
	} {
		runSimulated(t, name, func(t *testing.T) {
			w := NewWithT(t)
			c := canaryTrio(t)
			id := c.members[2].ID
			c.stop(2)
			corrupt(t, c.cfgs[2])
			r := c.startRepairing(t, 2)
			noError(t, r.wait(t))
			c.expectRepaired(t, 2, 0)
			once := map[damage.Kind]uint64{damage.WAL: 1}
			w.Eventually(r.Status, soon).Should(And(HaveField("Found", once), HaveField("Repaired", once), HaveField("Current", BeNil())))
			w.Expect(c.members[2].ID).To(Equal(id))
			w.Expect(c.members[2].incarnation()).To(BeEquivalentTo(1))
			w.Expect(setAside(c.cfgs[2], "db")).To(HaveLen(1))
			c.stop(1)
			c.members[2].put(t, "needs", "its vote")
		})
	}
}

func TestRepairOfTwoMembers(t *testing.T) {
	t.Parallel()
	for name, corrupt := range map[string]func(*testing.T, *config.Config){"database": flipDatabase, "WAL": flipWAL} {
		runSimulated(t, "database and "+name, func(t *testing.T) {
			c := canaryTrio(t)
			c.stop(1)
			c.stop(2)
			flipDatabase(t, c.cfgs[1])
			corrupt(t, c.cfgs[2])
			second, first := c.startRepairing(t, 2), c.startRepairing(t, 1)
			noError(t, errors.Join(first.wait(t), second.wait(t)))
			c.expectRepaired(t, 1, 0)
			c.expectRepaired(t, 2, 0)
		})
	}
}

// The only intact database is older than the snapshots of the others, and its member cannot catch up without them.
func TestRepairFromAPeerThatIsBehind(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := canaryTrio(t)
		c.stop(0)
		c.fill(t, 1)
		c.members[1].put(t, "later", "yes")
		for i := 1; i < 3; i++ {
			c.stop(i)
			flipDatabase(t, c.cfgs[i])
		}
		c.launch(t, 0)
		c.startSmall(t, 1, 2)
		for _, m := range c.members {
			expectServes(t, m, "later", "yes")
		}
		c.expectRepaired(t, 1, 0)
	})
}

// The write is on the damaged member and on one that is down. The third must not become the source of the truth.
func TestRepairOfAWALWaitsForAQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.stop(0)
		c.members[2].put(t, "acknowledged", canary)
		c.stop(1)
		c.stop(2)
		flipWAL(t, c.cfgs[2])
		before := fileTimes(t, c.cfgs[2])
		c.launch(t, 0)

		r := c.startRepairing(t, 2)
		w.Eventually(r.waitingFor, soon).Should(ContainSubstring("quorum"))
		r.cancel()
		w.Expect(r.wait(t)).To(MatchError(context.Canceled))
		w.Expect(fileTimes(t, c.cfgs[2])).To(Equal(before))

		r = c.startRepairing(t, 2)
		c.launch(t, 1)
		noError(t, r.wait(t))
		expectServes(t, c.members[2], "acknowledged", canary)
	})
}

func TestRepairWaitsForAHealthyPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.stop(1)
		c.stop(2)
		intact := filepath.Join(t.TempDir(), "db")
		copyFile(t, dbOf(c.cfgs[2]), intact)
		flipDatabase(t, c.cfgs[2])
		before := fileTimes(t, c.cfgs[2])
		w.Eventually(c.members[0].Health.Compared(), soon).Should(BeClosed())
		c.members[0].Health.SetDiffers(errs.ErrDiffers)
		w.Expect(datadir.Check(vfs.OS(), c.cfgs[2])).To(HaveField("Repairable.Path", dbOf(c.cfgs[2])))

		r := c.startRepairing(t, 2)
		w.Eventually(r.waitingFor, soon).Should(Equal("a healthy peer"))
		w.Expect(fileTimes(t, c.cfgs[2])).To(Equal(before))
		// Bit rot changes neither size nor modification time, so a copy from `cp -p` has those of the damaged file.
		noError(t, os.Chtimes(intact, time.Time{}, time.Unix(0, before[dbOf(c.cfgs[2])])))
		noError(t, os.Rename(intact, dbOf(c.cfgs[2])))
		w.Expect(r.wait(t)).To(Succeed(), "it notices that the operator has put the file back")
		w.Expect(setAside(c.cfgs[2], "*")).To(BeEmpty())
	})
}

func TestRepairWithStaleFlags(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, withSnapshots)
		c.cfgs[0].Cluster.InitialCluster, c.cfgs[0].Cluster.StrictReconfigCheck = "m0="+c.ports[0].url, false
		c.startSmall(t, 0)
		for i := 1; i < 3; i++ {
			_, _, err := c.members[0].Reconfig.Add(soonCtx(t), []string{c.ports[i].url}, false)
			noError(t, err)
			c.cfgs[i].Cluster.InitialClusterState = config.ClusterStateExisting
			c.cfgs[i].Cluster.InitialCluster = fmt.Sprintf("%s,m%d=%s", c.cfgs[i-1].Cluster.InitialCluster, i, c.ports[i].url)
			c.startSmall(t, i)
		}
		for i := range 2 {
			c.cfgs[i].Cluster.InitialCluster = fmt.Sprintf("m%d=%s", i, c.ports[i].url)
			c.fill(t, 2)
			c.stop(i)
			flipDatabase(t, c.cfgs[i])
			flipWAL(t, c.cfgs[i])
			closeUnstarted(mustOpen(t, repairOptions(t, c.cfgs[i]))) // the process exits before the snapshot arrives
			c.startSmall(t, i)
			c.expectRepaired(t, i, 2)
		}
	})
}

// mustOpen repairs and opens a member. It does not run, so its peers learn nothing about its directory.
func mustOpen(t *testing.T, o Options) *Member {
	t.Helper()
	o.Resolver = net.DefaultResolver
	m, err := open(o)
	noError(t, err)
	return m
}

func closeUnstarted(m *Member) {
	m.transport.Stop()
	m.close()
}

// interruptRepairs calls check with the member that results from each interruption of a repair and another start.
func interruptRepairs(t *testing.T, cfg *config.Config, check func(*Member)) {
	errCut := errors.New("the process was killed")
	for step, cut := int32(0), true; cut; step++ {
		copied := *cfg
		copied.DataDir = filepath.Join(t.TempDir(), "copy")
		copyDir(t, cfg.DataDir, copied.DataDir)
		var steps atomic.Int32
		files := vfstest.NewFault(vfs.NoSync(vfs.OS()))
		for _, op := range []vfstest.Op{vfstest.OpSync, vfstest.OpSyncDir, vfstest.OpRename} {
			files.Add(vfstest.Rule{Op: op, Fail: func() error { return map[bool]error{true: errCut}[steps.Add(1) > step] }})
		}
		o := repairOptions(t, &copied)
		o.FS, o.Resolver = files, net.DefaultResolver
		m, err := open(o)
		if cut = err != nil; cut {
			NewWithT(t).Expect(errors.Is(err, errCut)).To(BeTrue(), "step %d: %v", step, err)
			o.FS, copied.Storage.UnsafeNoFsync = nil, true
			m = mustOpen(t, o)
		}
		check(m)
		closeUnstarted(m)
		NewWithT(t).Expect(setAside(&copied, "db")).To(HaveLen(1), "step %d", step)
	}
}

func TestInterruptedRepairOfADatabase(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.stop(2)
		c.stop(1) // so that there is a new term
		c.startSmall(t, 1)
		leader := c.members[c.awaitLeader(t)]
		term := leader.Node.Term()
		leader.Node.TransferLeader(c.members[1-c.leader()].ID)
		w.Eventually(c.members[0].Node.Term, soon).Should(BeNumerically(">", term))
		c.fill(t, 0)
		flipDatabase(t, c.cfgs[2])
		interruptRepairs(t, c.cfgs[2], func(m *Member) {
			state, _, _ := m.dir.Log.InitialState()
			w.Expect(state.GetTerm()).To(BeNumerically(">", term))
			w.Expect(m.hash(t)).To(Equal(c.members[0].hash(t)))
			w.Expect(m.Fence.State().Rejoining).To(BeFalse())
		})
	})
}

func TestInterruptedRepairOfAWAL(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.stop(2)
		flipWAL(t, c.cfgs[2])
		interruptRepairs(t, c.cfgs[2], func(m *Member) {
			w.Expect(m.Fence.State()).To(And(HaveField("Rejoining", true), HaveField("Directory.Lost", true), HaveField("MemberID", c.members[2].ID)))
			w.Expect(m.dir.Founders).To(BeEmpty())
			w.Expect(m.Topology.Members()).To(HaveLen(3))
			w.Expect(setAside(m.Config, "*.wal")).NotTo(BeEmpty())
		})
	})
}

// A deposed leader has written entries that nobody else has, at indexes that the cluster has since committed.
func TestRepairDropsAConflictingTail(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		deposed := c.awaitLeader(t)
		term, other := c.members[deposed].Node.Term(), (deposed+1)%3
		c.stop(deposed)
		c.members[other].put(t, "later", "yes")
		marks, err := wal.Marks(c.cfgs[deposed].WALPath(), wal.Options{})
		noError(t, err)
		from := marks[len(marks)-1]
		log, contents, err := wal.Open(c.cfgs[deposed].WALPath(), from, wal.Options{SegmentBytes: smallSegments})
		noError(t, err)
		last, lastTerm := from.Index+uint64(len(contents.Entries)), contents.HardState.GetTerm()
		for n := range uint64(50) {
			noError(t, log.Append(nil, []*raftpb.Entry{{Index: new(last + 1 + n), Term: new(lastTerm + 1), Data: []byte("never committed")}}))
		}
		noError(t, log.Close())
		flipDatabase(t, c.cfgs[deposed])

		m := mustOpen(t, repairOptions(t, c.cfgs[deposed]))
		state, _, _ := m.dir.Log.InitialState()
		w.Expect(state.GetTerm()).To(BeNumerically(">", term))
		w.Expect(m.dir.Log.LastIndex()).To(Equal(m.Store.ConsistentIndex()))
		closeUnstarted(m)
		c.startSmall(t, deposed)
		c.expectRepaired(t, deposed, other)
		w.Expect(c.members[deposed].incarnation()).To(BeZero())
	})
}

func TestOperatorErrorsAreNotRepaired(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := canaryTrio(t)
		c.stop(2)
		foreign := singleConfig(t)
		runWith(t, foreign, "1")
		for wanted, mistake := range map[string]func(*config.Config){
			"there is no WAL in": func(cfg *config.Config) { cfg.WALDir = t.TempDir() },
			"set --wal-dir": func(cfg *config.Config) { // the flag is forgotten
				own := *cfg
				own.WALDir = filepath.Join(t.TempDir(), "wal")
				noError(t, os.Rename(cfg.WALPath(), own.WALDir))
				closeUnstarted(mustOpen(t, repairOptions(t, &own)))
			},
			"do not belong together":     func(cfg *config.Config) { cfg.WALDir = foreign.WALPath() },
			"is an older copy":           func(cfg *config.Config) { copyFile(t, dbOf(foreign), dbOf(cfg)) },
			"is from before the restore": func(cfg *config.Config) { copyFile(t, dbOf(restoredFrom(t, dbOf(cfg))), dbOf(cfg)) },
			"copied into place": func(cfg *config.Config) {
				data, err := os.ReadFile(dbOf(cfg))
				noError(t, err)
				sum := sha256.Sum256(data)
				noError(t, os.WriteFile(dbOf(cfg), append(data, sum[:]...), 0o600))
			},
			"quoinutl salvage": func(cfg *config.Config) { cfg.Cluster.AutoRejoin = false; flipWAL(t, cfg) },
			"repair is off":    func(cfg *config.Config) { cfg.Storage.MaxRepairs = 0; flipDatabase(t, cfg) },
		} {
			cfg := *c.cfgs[2]
			cfg.DataDir = filepath.Join(t.TempDir(), "copy")
			copyDir(t, c.cfgs[2].DataDir, cfg.DataDir)
			mistake(&cfg)
			expectRefusal(t, &cfg, wanted)
		}
	})
}

// intercept puts a handler in front of the running members' own.
func (c *trio) intercept(f func(w http.ResponseWriter, r *http.Request, next http.Handler)) {
	for i := range c.ports {
		if next := c.ports[i].handler.Load(); next != nil {
			handler := http.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f(w, r, *next) }))
			c.ports[i].serve(handler)
		}
	}
}

func TestRepairIsRefusedIfNoPeerCanHelp(t *testing.T) {
	t.Parallel()
	for wanted, change := range map[string]func(*testing.T, *trio){
		"runs etcd": func(_ *testing.T, c *trio) {
			c.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				map[bool]http.Handler{true: http.NotFoundHandler(), false: next}[strings.HasPrefix(r.URL.Path, repair.PathPrefix)].ServeHTTP(w, r)
			})
		},
		"was removed": func(t *testing.T, c *trio) {
			_, err := c.members[0].Reconfig.Remove(soonCtx(t), c.members[2].ID)
			noError(t, err)
			noError(t, c.members[1].ReadIndex(t.Context()))
		},
		"committed different entries": func(t *testing.T, c *trio) {
			c.wipe(t, 0)
			c.wipe(t, 1)
			c.startSmall(t, 0, 1)
			c.fill(t, 0)
		},
	} {
		runSimulated(t, wanted, func(t *testing.T) {
			w := NewWithT(t)
			c := newTrio(t, func(cfg *config.Config) { withSnapshots(cfg); cfg.Cluster.StrictReconfigCheck = false })
			c.startSmall(t, 0, 1, 2)
			c.fill(t, 0)
			c.stop(2)
			change(t, c)
			for _, corrupt := range []func(*testing.T, *config.Config){flipDatabase, flipWAL} {
				corrupt(t, c.cfgs[2])
				before := fileTimes(t, c.cfgs[2])
				err := c.startRepairing(t, 2).wait(t)
				w.Expect(fmt.Sprint(err)).To(And(ContainSubstring(wanted), ContainSubstring("quoinutl salvage")))
				w.Expect(damage.As(err)).NotTo(BeNil())
				w.Expect(fileTimes(t, c.cfgs[2])).To(Equal(before))
			}
		})
	}
}

func TestRepairSurvivesBadDownloads(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := canaryTrio(t)
		c.stop(2)
		flipDatabase(t, c.cfgs[2])
		var downloads atomic.Int32
		c.intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if r.URL.Path != repair.PathPrefix+"database" {
				next.ServeHTTP(w, r)
				return
			}
			sent := httptest.NewRecorder()
			next.ServeHTTP(sent, r)
			body := sent.Body.Bytes()
			_, _ = w.Write([][]byte{body[:len(body)/2], flipped(body), body}[downloads.Add(1)-1])
		})
		noError(t, c.startRepairing(t, 2).wait(t))
		c.expectRepaired(t, 2, 0)
		w.Expect(downloads.Load()).To(BeEquivalentTo(3))

		response := httptest.NewRecorder()
		c.members[0].PeerHandler().ServeHTTP(response, httptest.NewRequest(http.MethodPost, repair.PathPrefix+"database", bodyOf("{}")))
		w.Expect(response.Code).To(Equal(http.StatusBadRequest))
	})
}

func TestDamagedSnapshotIsRejectedAtReceipt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		data, err := os.ReadFile(runWith(t, singleConfig(t), canary))
		noError(t, err)
		m := startReady(t, singleConfig(t))
		receive := func(data []byte) error {
			_, err := m.dir.Snaps.SaveDB(bytes.NewReader(data), 100)
			return err
		}
		err = receive(flipped(data))
		w.Expect(err).To(MatchError(ContainSubstring("must be sent again")))
		w.Expect(damage.As(err)).To(BeNil(), "this member's files are intact")
		w.Expect(m.dir.Snaps.DBPath(100)).Error().To(MatchError(snap.ErrNoDB))
		w.Expect(receive(data)).To(Succeed())
	})
}

func TestSoleMemberRebuildsUntilTheDiskCountsAsBad(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		withSnapshots(cfg)
		cfg.Storage.MaxRepairs = 2
		runWith(t, cfg, append(slices.Repeat([]string{"earlier"}, 15), canary)...)
		for range cfg.Storage.MaxRepairs {
			flipDatabase(t, cfg)
			m := startReady(t, cfg)
			w.Expect(m.get(t, "a")).To(Equal(canary))
			m.Stop()
		}
		flipDatabase(t, cfg)
		expectRefusal(t, cfg, dbOf(cfg), "disk is probably bad", "quoinutl salvage --data-dir "+cfg.DataDir+" --output-dir")
	})
}

// Until the first flush, only the WAL has the acknowledged writes. (simulator seed 7909)
func TestSoleMemberThatLostItsWALBeforeTheFirstFlushDoesNotStartEmpty(t *testing.T) {
	t.Parallel()
	for _, dedicated := range []bool{false, true} {
		runSimulated(t, fmt.Sprint("dedicated WAL directory=", dedicated), func(t *testing.T) {
			cfg := singleConfig(t)
			if dedicated {
				cfg.WALDir = filepath.Join(t.TempDir(), "wal")
			}
			unflushed := filepath.Join(t.TempDir(), "db")
			m := mustOpen(t, repairOptions(t, cfg))
			copyFile(t, dbOf(cfg), unflushed)
			closeUnstarted(m)
			runWith(t, cfg, canary)
			copyFile(t, unflushed, dbOf(cfg))
			noError(t, os.Remove(segmentsOf(cfg)[0]))
			expectRefusal(t, cfg, cfg.WALPath(), "quoinutl salvage")

			noError(t, errors.Join(os.RemoveAll(cfg.WALPath()), os.RemoveAll(cfg.SnapDir())))
			startReady(t, cfg) // an operator who deletes both wants an empty member
		})
	}
}

func TestDamageInObsoleteSegmentsCostsNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		cfg := singleConfig(t)
		withSnapshots(cfg)
		run := func(puts int) *repair.Tracker {
			o := repairOptions(t, cfg)
			m, err := Start(o)
			noError(t, err)
			defer m.Stop()
			for range puts {
				m.put(t, "a", canary+strings.Repeat(".", smallSegments/8))
				w.Eventually(m.takingSnapshot, soon).Should(BeFalse()) // only a saved snapshot makes segments obsolete
			}
			w.Eventually(m.Ready(), soon).Should(BeClosed())
			w.Expect(m.get(t, "a")).To(HavePrefix(canary))
			return o.Repairs
		}
		run(50)
		cfg.Raft.SnapshotCount = 1000 // after two stops in the middle of a snapshot, a start reads the whole WAL
		for _, corrupt := range []func(string){func(path string) { flipCanary(t, path) }, func(path string) { noError(t, os.Remove(path)) }} {
			segments := segmentsOf(cfg)
			corrupt(segments[1])
			w.Expect(run(0).Status().Repaired).To(BeEmpty(), "a start does not read them")
			w.Expect(datadir.Check(vfs.OS(), cfg)).To(HaveField("Repairable.Kind", damage.WAL))
			noError(t, os.WriteFile(filepath.Join(cfg.SnapDir(), "ffffffffffffffff-ffffffffffffffff.snap"), nil, 0o600)) // now it does
			w.Expect(run(0).Status().Repaired).To(HaveKeyWithValue(damage.WAL, uint64(1)))
			w.Expect(segmentsOf(cfg)[0]).To(Equal(segments[2]))
		}
		flipDatabase(t, cfg)
		expectRefusal(t, cfg, dbOf(cfg), "only voting member", "quoinutl salvage") // the WAL no longer has the whole history
	})
}

func TestDamagedLineageIsSurvived(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := canaryTrio(t)
		for _, names := range [][]string{wal.LineageFiles[:1], wal.LineageFiles[:]} {
			c.stop(2)
			for _, name := range names {
				noError(t, os.WriteFile(filepath.Join(c.cfgs[2].WALPath(), name), []byte("damaged"), 0o600))
			}
			c.startSmall(t, 2)
			c.expectRepaired(t, 2, 0)
		}
	})
}
