package sim

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/rare"
	"quoin.dev/pkg/vfs"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/filefault"

	"quoin.dev/storage/wal"
)

// The faults in this file damage files. They apply only where the damage can be detected and repaired, so every check still holds.

// majorityDamage is the kind of the fault that Setup.DamageMajority adds.
const majorityDamage = "damage-majority"

var (
	rareDatabaseRepaired = rare.New("sim: a member repaired its database")
	rareWALRepaired      = rare.New("sim: a member repaired its WAL")
	rareRestarted        = rare.New("sim: a running member found damage and restarted")
	rareRefused          = rare.New("sim: a single member refused to start with damaged files")
	rareMajorityDamaged  = rare.New("sim: the databases of a majority were damaged")
)

func damageDatabase(m *machine, s injection) { damageFiles(m, s, damage.Database) }
func damageWAL(m *machine, s injection)      { damageFiles(m, s, damage.WAL) }

// damageFiles damages a member that is running, is stopped or loses power. The member must repair itself or, if it has no peers, refuse to
// start.
func damageFiles(m *machine, s injection, kind damage.Kind) {
	if len(m.world.machines) == 1 {
		m.damageSingle(s, kind)
		m.awaitIntactWAL()
		return
	}
	m.impair(func() bool {
		dir := m.saveBaseline()
		if !m.awaitSynced() {
			return false
		}
		var cutting sync.WaitGroup
		defer cutting.Wait()
		if rand.IntN(2) == 0 {
			cutting.Go(func() { powerCutAtMarker(m, s.duration+time.Second) })
		}
		if rand.IntN(2) == 0 {
			m.damageRunning(s, dir, kind)
		} else {
			m.takeDownAnd(s, func(powerFailed bool) { m.damage(dir, kind, powerFailed) })
		}
		for rand.IntN(3) == 0 { // most steps of a repair end in a sync
			powerCutWithin(25, m)
		}
		return true
	})
	m.awaitIntactWAL()
}

// saveBaseline saves the current file contents, which a lost write later reverts to.
func (m *machine) saveBaseline() *filefault.Dir {
	m.world.settle()
	dir := filefault.OpenSplit(m.disk.dir, m.disk.wal.PowerCut(nil), walDir)
	must(dir.Remember())
	return dir
}

// awaitSynced waits until the running member has recorded a sync of its WAL that began after the call, and writes that record back, as
// the kernel does after a while. Without the record, damage to the end of a WAL is indistinguishable from a torn write.
func (m *machine) awaitSynced() bool {
	read := func() []byte {
		data, _ := vfs.ReadFile(m.disk.wal, filepath.Join(walDir, wal.SyncedFile)) // it may be missing
		return data
	}
	p, last, changes := m.process, read(), 0
	for deadline := time.Now().Add(m.world.setup.stretch(preconditionTimeout)); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if m.world.settle(); p == nil || m.process != p {
			return false
		}
		if now := read(); !bytes.Equal(now, last) {
			last, changes = now, changes+1
		}
		if changes >= 2 && p.member != nil {
			m.disk.writeBack(wal.SyncedFile)
			return true
		}
	}
	return false
}

// writeBack makes a file in the WAL directory durable, even if an earlier sync has failed.
func (d *disk) writeBack(name string) {
	path := filepath.Join(walDir, name)
	data, err := vfs.ReadFile(d.wal, path)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	must(err)
	f, err := d.wal.OpenFile(path, os.O_RDWR, 0)
	must(err)
	_, err = f.WriteAt(data, 0)
	must(errors.Join(err, f.Sync(), f.Close(), d.wal.SyncDir(walDir)))
}

// damage damages one file. baselineOnly spares what the WAL has gained since saveBaseline, because the member may not know that it was
// synced.
func (m *machine) damage(dir *filefault.Dir, kind damage.Kind, baselineOnly bool) {
	spec := filefault.Spec{Files: filefault.StateFiles, Remembered: baselineOnly}
	if kind == damage.WAL {
		spec.Files, m.swapped = filefault.LogFiles, true
		m.disk.writeBack(wal.SyncedFile)
	}
	m.damaged[kind] = true
	must(m.disk.data.Flush()) // a power cut must not replace the damaged file
	dir.SetWAL(m.disk.wal)
	done, err := dir.Inject(rand.New(rand.NewPCG(rand.Uint64(), 0)), spec)
	if errors.Is(err, filefault.ErrNoTarget) {
		return
	}
	must(err)
	m.logger.Info("sim: damaged a file", zap.Stringer("damage", done))
}

// damageRunning damages a running member. If it has not detected the damage by the end of the fault, a restart must detect it.
func (m *machine) damageRunning(s injection, dir *filefault.Dir, kind damage.Kind) {
	p := m.process
	running := p.member
	m.damage(dir, kind, true)
	time.Sleep(s.duration)
	if m.process == p && p.member == running {
		takeDown(m, injection{}, []func(){m.kill, m.stop}[rand.IntN(2)])
	}
}

// takeDownAnd stops or kills the member or cuts its power, and calls f.
func (m *machine) takeDownAnd(s injection, f func(powerFailed bool)) {
	before := m.disk.powerCuts
	takeDown(m, s, func() {
		how := rand.IntN(3)
		if how == 0 {
			m.stop()
		}
		if m.kill(); how == 1 {
			m.losePower()
		}
		f(m.disk.powerCuts > before) // another fault may have cut it meanwhile
	})
}

// damageSingle damages a member without peers while it is down. If it refuses to start, it gets an intact copy back.
func (m *machine) damageSingle(s injection, kind damage.Kind) {
	w := m.world
	if m.impaired || !w.reconfiguring.TryRLock() {
		return
	}
	defer w.reconfiguring.RUnlock()
	m.impaired = true
	defer func() { m.impaired = false }()
	dir := m.saveBaseline()
	if !m.awaitSynced() {
		return
	}
	m.takeDownAnd(s, func(powerFailed bool) {
		intact := m.copyVolume()
		m.spare = &intact
		m.damage(dir, kind, powerFailed)
	})
	w.retry(m.name+" to start or to refuse", reconfigTimeout, func() error {
		if m.spare != nil {
			return errors.New("it does neither")
		}
		return nil
	})
}

// checkRefusal reports whether a start failed because of damageSingle. If so, it verifies the message, and arranges to restore the intact
// copy.
func (p *process) checkRefusal(err error) bool {
	m, found := p.machine, damage.As(err)
	if m.spare == nil || found == nil {
		return false
	}
	rareRefused.Reach()
	if text := err.Error(); found.Path == "" || !strings.Contains(text, found.Path) || !strings.Contains(text, "quoinutl salvage --data-dir") {
		m.world.problem("expected the refusal of %s to name the file and the command, found: %v", m.name, err)
	}
	p.afterExit = func() {
		m.swapVolume(*m.spare)
		m.spare = nil
	}
	return true
}

// awaitIntactWAL waits until the scrub has set aside any damaged WAL segments. Startup does not need the segments before the snapshot.
func (m *machine) awaitIntactWAL() {
	m.world.retry("the scrub to set aside the damaged WAL segments of "+m.name, reconfigTimeout, func() error {
		if m.world.settle(); !m.inCluster || m.impaired { // another fault has started, and it will wait too
			return nil
		}
		_, err := wal.Records(walDir, wal.Options{FS: m.disk.wal}, func(wal.Record) error { return nil })
		if damage.As(err) == nil {
			return nil
		}
		return err
	})
}

// unreadable makes reads of one kind of file fail, except through memory maps. The process may exit then.
func unreadable(kind damage.Kind) func(*machine, injection) {
	return func(m *machine, s injection) {
		m.impair(func() bool {
			m.damaged[kind], m.swapped = true, m.swapped || kind == damage.WAL
			m.disk.unreadable = kind
			if rand.IntN(2) == 0 {
				takeDown(m, injection{}, m.kill)
			}
			time.Sleep(s.duration)
			m.disk.unreadable = ""
			return true
		})
	}
}

// damageMajority damages the databases of up to all members but one, after all other faults. They can repair themselves without a quorum,
// provided that their WALs reach back to the database of an intact member.
func (w *world) damageMajority() {
	all := w.members()
	if len(all) == 1 || !w.awaitServing(all) {
		return
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	intact := 1 + rand.IntN(len(all)/2)
	record := history.Fault{Kind: majorityDamage, Injected: w.now(), Proof: "simulated"}
	var victims sync.WaitGroup
	for _, m := range all[intact:] {
		record.Members = append(record.Members, m.name)
		victims.Go(func() {
			dir := m.saveBaseline()
			time.Sleep(500 * time.Millisecond)
			m.holds++
			defer func() { m.holds-- }()
			m.takeDownAnd(injection{duration: 200 * time.Millisecond}, func(bool) {})
			needed := m.disk.snapshotIndex()
			if slices.ContainsFunc(all[:intact], func(donor *machine) bool { return donor.applied >= needed }) {
				rareMajorityDamaged.Reach()
				m.damage(dir, damage.Database, false)
			}
			time.Sleep(rand.N(time.Second))
		})
	}
	victims.Wait()
	w.awaitServing(all)
	record.Healed = w.now()
	w.record.Faults = append(w.record.Faults, record)
}

// snapshotIndex returns the index of the newest snapshot that the WAL records.
func (d *disk) snapshotIndex() (index uint64) {
	_, err := wal.Records(walDir, wal.Options{FS: d.wal}, func(r wal.Record) error {
		if r.Mark != nil {
			index = max(index, r.Mark.Index)
		}
		return nil
	})
	must(err)
	return index
}

// checkRepairs verifies that the process has found only injected damage. A repair would hide the bug that caused any other damage.
func (p *process) checkRepairs() {
	m, status := p.machine, p.shared.Repairs.Status()
	for _, kind := range []damage.Kind{damage.Database, damage.WAL} {
		if status.Found[kind] > 0 && !m.damaged[kind] {
			m.world.violation(checkJustified, "expected %s to find no damage in its %s, since none was injected; found a report of some in its log", m.name, kind)
			m.damaged[kind] = true // report it only once
		}
	}
	if status.Repaired[damage.Database] > 0 {
		rareDatabaseRepaired.Reach()
	}
	if status.Repaired[damage.WAL] > 0 {
		rareWALRepaired.Reach()
	}
}
