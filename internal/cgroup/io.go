package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// IO is an amount of I/O in one direction.
type IO struct{ Bytes, Operations int64 }

// IOLimit is the I/O that is allowed each second. A field that is 0 has no limit.
// Version 1 does not limit what kernel threads write: the journal, and background writeback.
type IOLimit struct{ Read, Write IO }

// setting is a line for a control file.
type setting struct{ file, line string }

func (l IOLimit) settings(dir, device string, v2 bool) []setting {
	if v2 {
		line := fmt.Sprintf("%s rbps=%s riops=%s wbps=%s wiops=%s",
			device, orMax(l.Read.Bytes), orMax(l.Read.Operations), orMax(l.Write.Bytes), orMax(l.Write.Operations))
		return []setting{{filepath.Join(dir, "io.max"), line}}
	}
	of := func(name string, limit int64) setting {
		return setting{filepath.Join(dir, "blkio.throttle."+name+"_device"), fmt.Sprint(device, " ", limit)}
	}
	return []setting{
		of("read_bps", l.Read.Bytes), of("read_iops", l.Read.Operations), of("write_bps", l.Write.Bytes), of("write_iops", l.Write.Operations),
	}
}

func orMax(limit int64) string {
	if limit == 0 {
		return "max"
	}
	return fmt.Sprint(limit)
}

func apply(settings []setting) (err error) {
	for _, s := range settings {
		err = errors.Join(err, os.WriteFile(s.file, []byte(s.line), 0o644))
	}
	return err
}

// LimitIO replaces the limit of a group from NewForDevice. It also applies to I/O that is already waiting.
func (g *Group) LimitIO(l IOLimit) error {
	if g.device == "" {
		return errors.New("the cgroup has no device")
	}
	return apply(l.settings(g.ioDir, g.device, g.v2))
}

// LimitIOBelow is LimitIO for the cgroups that somebody else has created, such as those of a container. root is where they are mounted.
// Version 1 does not pass a limit on to children, so each cgroup gets its own.
func LimitIOBelow(root, device string, l IOLimit) error {
	blkio := filepath.Join(root, "blkio")
	if _, err := os.Stat(blkio); err != nil {
		return apply(l.settings(root, device, true))
	}
	return filepath.WalkDir(blkio+"/", func(dir string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			err = apply(l.settings(dir, device, false))
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV) {
			if _, statErr := os.Stat(dir); statErr != nil {
				return nil // its owner has just removed it
			}
		}
		return err
	})
}

// Submitted returns the writes that the group has sent to its device, including those that still wait for the limit.
func (g *Group) Submitted() (IO, error) {
	if g.v2 {
		data, err := os.ReadFile(filepath.Join(g.ioDir, "io.stat"))
		return IO{counter(data, g.device, "wbytes="), counter(data, g.device, "wios=")}, err
	}
	bytes, bytesErr := os.ReadFile(filepath.Join(g.ioDir, "blkio.throttle.io_service_bytes"))
	operations, err := os.ReadFile(filepath.Join(g.ioDir, "blkio.throttle.io_serviced"))
	return IO{counter(bytes, g.device, "Write "), counter(operations, g.device, "Write ")}, errors.Join(bytesErr, err)
}

// counter returns the number that follows a label in a device's line. The kernel omits the line until there is I/O.
func counter(stat []byte, device, label string) int64 {
	for line := range strings.Lines(string(stat)) {
		if _, rest, found := strings.Cut(line, " "+label); found && strings.HasPrefix(line, device+" ") {
			number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseInt(number, 10, 64)
			return n
		}
	}
	return 0
}
