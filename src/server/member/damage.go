package member

import (
	"errors"
	"fmt"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/human"

	"quoin.dev/server/internal/safety/repair"
)

// outvotedFinding describes the damage of an outvoted member. It matches ErrDiffers.
type outvotedFinding struct{}

func (outvotedFinding) Error() string {
	return "this member's data is inconsistent with a majority of its peers, so the WAL or the database holds a wrong entry"
}

func (outvotedFinding) Unwrap() error { return ErrDiffers }

func (m *Member) outvotedDamage() *damage.Error {
	return &damage.Error{Kind: damage.WAL, Path: m.cfg.WALPath(), Err: outvotedFinding{}}
}

// noteDamage takes the member out of service if its fatal error reports damage.
func (m *Member) noteDamage(err error) {
	if found := damage.As(err); found != nil {
		m.repairs.Found(found)
		m.health.SetDamaged()
	}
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
		step = "replacing the damaged files"
	case repair.Rejoining:
		step = "rejoining the cluster"
	}
	part := map[damage.Kind]string{damage.Database: "database", damage.WAL: "WAL"}[p.Kind]
	return fmt.Errorf("%s in its %s: %s", rpctypes.RepairingText, part, step)
}
