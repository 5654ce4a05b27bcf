package member

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/human"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/data/aside"
	"quoin.dev/server/internal/safety/repair"
)

// ErrOutvoted takes the place of errs.ErrDamaged, which it matches, if the files are intact but a majority has other data.
var ErrOutvoted error = outvotedStop{}

type outvotedStop struct{}

func (outvotedStop) Error() string {
	return "etcdserver: a majority has outvoted this member's data, and it is stopping; use another endpoint"
}

func (outvotedStop) Unwrap() error { return errs.ErrDamaged }

// outvotedFinding describes the data of an outvoted member. It matches errs.ErrDiffers.
type outvotedFinding struct{}

func (outvotedFinding) Error() string { return aside.OutvotedFinding }

func (outvotedFinding) Unwrap() error { return errs.ErrDiffers }

func (m *Member) outvotedDamage() *damage.Error {
	command := "quoinctl member diff " + human.ShellPath(m.cfg.DataDir, "")
	if m.cfg.WALDir != "" {
		command += " --wal-dir " + human.ShellPath(m.cfg.WALDir, "")
	}
	step := "To list the keys that differ, run `" + command + "` while the member is stopped"
	return &damage.Error{Kind: damage.Outvoted, Path: m.cfg.DataDir, Err: outvotedFinding{}, NextStep: step}
}

// whyForgot returns the reason that a rejoining member gives for the loss of its WAL. finding is the result of datadir.Dir.Forgot.
func whyForgot(finding string) error {
	if aside.KindOf(finding, damage.WAL) == damage.Outvoted {
		return errors.New("a majority has outvoted its data")
	}
	return errors.New("its WAL was damaged")
}

// noteDamage takes the member out of service if its fatal error reports damage.
func (m *Member) noteDamage(err error) {
	found := damage.As(err)
	if found == nil {
		return
	}
	m.repairs.Found(found)
	if found.Kind == damage.Outvoted {
		m.health.Set(health.Damaged, ErrOutvoted)
	} else {
		m.health.SetDamaged()
	}
}

// noteUnacknowledged reports the repairs of outvoted data that await an operator. Status requests and scrapes then need no disk.
func (m *Member) noteUnacknowledged() {
	for _, o := range m.repairs.ReadUnacknowledged(m.aside) {
		m.logger.Warn("this member keeps outvoted data until an operator acknowledges it; quoinctl status prints the next steps",
			zap.String("dir", o.Dir), zap.Int64("bytes", o.Bytes))
	}
}

// Acknowledge ends the report that a majority has outvoted this member, and returns the directories of those repairs. The member
// may then delete the files in them. Errors: those of the disk.
func (m *Member) Acknowledge() (dirs []string, err error) {
	dirs, err = m.aside.Acknowledge()
	if len(dirs) > 0 {
		m.logger.Info("an operator has acknowledged outvoted data", zap.Strings("dirs", dirs))
	}
	m.noteUnacknowledged()
	return dirs, err
}

// Repairing describes a repair in the form of an error for clients. p is nil if the files are repaired and the member is starting.
//
// Without its database a member cannot authenticate anybody, so the text has no paths, addresses or data.
func Repairing(p *RepairProgress) error {
	if p == nil {
		return errors.New(rpctypes.RepairingText + ": the files are repaired, and it is starting")
	}
	step := string(p.Phase)
	switch p.Phase {
	case repair.Waiting:
		if step = "checking the files"; p.WaitingFor != "" {
			step = "waiting for " + p.WaitingFor
		}
	case repair.Downloading:
		step = "downloading a database from a peer"
		if p.TotalBytes > 0 {
			step += fmt.Sprintf(", %s of %s", human.Bytes(uint64(p.DoneBytes)), human.Bytes(uint64(p.TotalBytes)))
		}
	case repair.Verifying:
		step = "verifying the downloaded database"
	case repair.Installing:
		step = "replacing the files"
	case repair.Rejoining:
		step = "rejoining the cluster"
	}
	if p.Kind == damage.Outvoted {
		return fmt.Errorf("%s: %s", rpctypes.OutvotedText, step)
	}
	part := map[damage.Kind]string{damage.Database: "database", damage.WAL: "WAL"}[p.Kind]
	return fmt.Errorf("%s in its %s: %s", rpctypes.RepairingText, part, step)
}
