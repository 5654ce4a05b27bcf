package repair

import (
	"errors"
	"fmt"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/human"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/aside"
)

// This file describes findings and repairs to operators and clients.

// outvotedFinding describes the data of an outvoted member. It matches errs.ErrDiffers.
type outvotedFinding struct{}

func (outvotedFinding) Error() string { return aside.OutvotedFinding }

func (outvotedFinding) Unwrap() error { return errs.ErrDiffers }

// OutvotedDamage returns the finding that a majority has outvoted the data of a member.
func OutvotedDamage(cfg *config.Config) *damage.Error {
	command := "quoinctl member diff " + human.ShellPath(cfg.DataDir, "")
	if cfg.WALDir != "" {
		command += " --wal-dir " + human.ShellPath(cfg.WALDir, "")
	}
	step := "To list the keys that differ, run `" + command + "` while the member is stopped"
	return &damage.Error{Kind: damage.Outvoted, Path: cfg.DataDir, Err: outvotedFinding{}, NextStep: step}
}

// WhyForgot returns the reason that a rejoining member gives for the loss of its WAL. finding is the result of datadir.Dir.Forgot.
func WhyForgot(finding string) error {
	if aside.KindOf(finding, damage.WAL) == damage.Outvoted {
		return errors.New("a majority has outvoted its data")
	}
	return errors.New("its WAL was damaged")
}

// Describe reports the progress of a repair as an error for clients. p is nil if the files are repaired and the member is starting.
//
// Without its database a member cannot authenticate anybody, so the text has no paths, addresses or data.
func Describe(p *Progress) error {
	if p == nil {
		return errors.New(rpctypes.RepairingText + ": the files are repaired, and it is starting")
	}
	step := string(p.Phase)
	switch p.Phase {
	case Waiting:
		if step = "checking the files"; p.WaitingFor != "" {
			step = "waiting for " + p.WaitingFor
		}
	case Downloading:
		step = "downloading a database from a peer"
		if p.TotalBytes > 0 {
			step += fmt.Sprintf(", %s of %s", human.Bytes(uint64(p.DoneBytes)), human.Bytes(uint64(p.TotalBytes)))
		}
	case Verifying:
		step = "verifying the downloaded database"
	case Installing:
		step = "replacing the files"
	case Rejoining:
		step = "rejoining the cluster"
	}
	if p.Kind == damage.Outvoted {
		return fmt.Errorf("%s: %s", rpctypes.OutvotedText, step)
	}
	part := map[damage.Kind]string{damage.Database: "database", damage.WAL: "WAL"}[p.Kind]
	return fmt.Errorf("%s in its %s: %s", rpctypes.RepairingText, part, step)
}
