package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// unlimitedBytes is where a cgroup v1 limit means "none". The kernel reports the largest multiple of the page size.
const unlimitedBytes = 1 << 62

// cgroupBytes returns the smallest memory limit of the process's cgroup and its ancestors, or 0 if there is none. The formats are
// described in cgroups(7) and proc_pid_mountinfo(5).
func cgroupBytes(root fs.FS) (smallest int64) {
	for line := range strings.Lines(readText(root, "/proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		if len(fields) < 3 {
			continue
		}
		v2 := fields[1] == ""
		if !v2 && !hasMemory(fields[1]) {
			continue
		}
		for _, m := range cgroupMounts(root, v2) {
			for _, dir := range m.directories(fields[2]) {
				for _, text := range limitsIn(root, dir, v2) {
					bytes, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // fails for "max" and for a missing file
					if err == nil && bytes > 0 && bytes < unlimitedBytes && (smallest == 0 || bytes < smallest) {
						smallest = bytes
					}
				}
			}
		}
	}
	return smallest
}

// limitsIn returns the unparsed limits of one cgroup.
func limitsIn(root fs.FS, dir string, v2 bool) []string {
	if v2 {
		// Above memory.high the kernel throttles the process, which a member survives no better than being killed.
		return []string{readText(root, dir+"/memory.max"), readText(root, dir+"/memory.high")}
	}
	// The hierarchical limit includes ancestors that a container cannot see.
	_, inherited, _ := strings.Cut(readText(root, dir+"/memory.stat"), "hierarchical_memory_limit ")
	inherited, _, _ = strings.Cut(inherited, "\n")
	return []string{readText(root, dir+"/memory.limit_in_bytes"), inherited}
}

// mount is a cgroup file system, which shows the cgroup root and its descendants at the directory point.
type mount struct{ root, point string }

// mountEscapes undoes the quoting of paths in mountinfo.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// cgroupMounts returns the mounts of cgroup v2, or those of the v1 memory controller.
func cgroupMounts(root fs.FS, v2 bool) (mounts []mount) {
	for line := range strings.Lines(readText(root, "/proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		where, what := strings.Fields(before), strings.Fields(after)
		if len(where) < 5 || len(what) < 3 {
			continue
		}
		if v2 && what[0] == "cgroup2" || !v2 && what[0] == "cgroup" && hasMemory(what[2]) {
			mounts = append(mounts, mount{root: mountEscapes.Replace(where[3]), point: mountEscapes.Replace(where[4])})
		}
	}
	return mounts
}

// directories returns the directories of a cgroup and of its ancestors, as far as the mount shows them.
func (m mount) directories(cgroup string) []string {
	below, ok := strings.CutPrefix(cgroup+"/", strings.TrimSuffix(m.root, "/")+"/")
	names := strings.FieldsFunc(below, func(r rune) bool { return r == '/' })
	if !ok || slices.Contains(names, "..") {
		return nil // the mount, or the cgroup namespace, shows another part of the hierarchy
	}
	dirs := []string{m.point}
	for _, name := range names {
		dirs = append(dirs, path.Join(dirs[len(dirs)-1], name))
	}
	return dirs
}

func hasMemory(controllers string) bool {
	return slices.Contains(strings.Split(controllers, ","), "memory")
}

// readText returns the contents of a file, or "" if it cannot be read.
func readText(root fs.FS, name string) string {
	data, _ := fs.ReadFile(root, strings.TrimPrefix(path.Clean(name), "/"))
	return string(data)
}
