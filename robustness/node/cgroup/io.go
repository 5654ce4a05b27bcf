package cgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// LimitIO caps the reads and, separately, the writes of the group on a block device, given as major:minor. A limit of 0 removes the cap.
// The first call must precede Command. Version 1 does not cap what kernel threads write: the journal, and background writeback.
func (g *Group) LimitIO(device string, iops, bytesPerSecond int64) (err error) {
	if g.v2 {
		limits := fmt.Appendf(nil, "%s riops=%s wiops=%[2]s rbps=%s wbps=%[3]s", device, orMax(iops), orMax(bytesPerSecond))
		return os.WriteFile(filepath.Join(g.dir, "io.max"), limits, 0o644)
	}
	if g.blkioDir == "" {
		if g.blkioDir, err = os.MkdirTemp(filepath.Join(mountpoint, "blkio"), "quoin-"); err != nil {
			return err
		}
	}
	for name, limit := range map[string]int64{"read_iops": iops, "write_iops": iops, "read_bps": bytesPerSecond, "write_bps": bytesPerSecond} {
		file := filepath.Join(g.blkioDir, "blkio.throttle."+name+"_device")
		err = errors.Join(err, os.WriteFile(file, fmt.Appendf(nil, "%s %d", device, limit), 0o644))
	}
	return err
}

func orMax(limit int64) string {
	if limit == 0 {
		return "max"
	}
	return fmt.Sprint(limit)
}
