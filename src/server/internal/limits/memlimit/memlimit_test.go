package memlimit

import (
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

const (
	mib = 1 << 20

	v1Mount   = "35 31 0:32 / /cg/memory rw,relatime shared:9 - cgroup cgroup rw,memory\n36 31 0:33 / /cg/cpu rw - cgroup cgroup rw,cpu\n"
	v2Mount   = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n41 31 0:38 / /cg rw,relatime - cgroup2 cgroup2 rw\n"
	v1NoLimit = "9223372036854771712\n"
)

// tree returns a root file system. files are pairs of a name and its contents.
func tree(cgroup, mountinfo string, files ...string) fstest.MapFS {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(cgroup)}, "proc/self/mountinfo": {Data: []byte(mountinfo)}}
	for i := 0; i < len(files); i += 2 {
		root[files[i]] = &fstest.MapFile{Data: []byte(files[i+1])}
	}
	return root
}

func TestCgroupLimit(t *testing.T) {
	for _, c := range []struct {
		name string
		root fstest.MapFS
		want int64
	}{
		{"no cgroups", fstest.MapFS{}, 0},
		{"v2 without a limit", tree("0::/a\n", v2Mount, "cg/a/memory.max", "max\n", "cg/a/memory.high", "max\n"), 0},
		{"v2 in a namespace", tree("0::/\n", v2Mount, "cg/memory.max", "500\n"), 500},
		{"v2 on the host", tree("0::/a/b\n", v2Mount, "cg/a/b/memory.max", "500\n", "cg/a/memory.max", "700\n", "cg/c/memory.max", "1\n"), 500},
		{"v2 with a smaller ancestor", tree("0::/a/b\n", v2Mount, "cg/a/b/memory.max", "500\n", "cg/a/memory.max", "300\n"), 300},
		{"v2 with memory.high", tree("0::/a\n", v2Mount, "cg/a/memory.max", "500\n", "cg/a/memory.high", "400\n"), 400},
		{"v2 outside of its namespace", tree("0::/../b\n", v2Mount, "cg/memory.max", "500\n", "b/memory.max", "500\n"), 0},
		{"v2 with a colon and a space", tree("0::/a:b\n", `1 1 0:1 / /c\040g rw - cgroup2 none rw`, "c g/a:b/memory.max", "500\n"), 500},
		{"v1 without a limit", tree("4:memory:/a\n", v1Mount, "cg/memory/a/memory.limit_in_bytes", v1NoLimit), 0},
		{"v1 with a smaller ancestor", tree("4:memory:/a/b\n1:cpu:/c\n", v1Mount, "cg/memory/a/b/memory.limit_in_bytes", v1NoLimit,
			"cg/memory/a/memory.limit_in_bytes", "300\n", "cg/memory/c/memory.limit_in_bytes", "1\n"), 300},
		{"v1 in a container without a namespace", tree("4:cpu,memory:/docker/x\n", "1 1 0:1 /docker/x /cg ro - cgroup cgroup rw,cpu,memory\n",
			"cg/memory.limit_in_bytes", "500\n"), 500},
		{"v1 with a mount of another cgroup", tree("4:memory:/docker/xy\n", "1 1 0:1 /docker/x /cg ro - cgroup cgroup rw,memory\n",
			"cg/memory.limit_in_bytes", "500\n"), 0},
		{"v1 with an invisible ancestor", tree("4:memory:/\n", v1Mount, "cg/memory/memory.limit_in_bytes", v1NoLimit,
			"cg/memory/memory.stat", "cache 1\nhierarchical_memory_limit 300\ntotal_cache 1\n"), 300},
		{"hybrid", tree("4:memory:/a\n0::/\n", v1Mount+v2Mount, "cg/memory/a/memory.limit_in_bytes", "500\n"), 500},
		{"malformed", tree("x\n0::/\n", "1 - cgroup2\n"+v2Mount, "cg/memory.max", "-5\n", "cg/memory.high", ""), 0},
	} {
		if got := cgroupBytes(c.root); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestSmallestLimitWins(t *testing.T) {
	limited := tree("0::/\n", v2Mount, "cg/memory.max", "524288000")
	for _, c := range []struct{ got, want Limit }{
		{detect(0, limited, 600*mib, 700*mib), Limit{500 * mib, Cgroup, 500 * mib, 0}},
		{detect(0, limited, 400*mib, 700*mib), Limit{500 * mib, Cgroup, 500 * mib, 400 * mib}},
		{detect(0, limited, 0, 300*mib), Limit{300 * mib, Machine, 500 * mib, 0}},
		{detect(900*mib, limited, 400*mib, 300*mib), Limit{900 * mib, Flag, 500 * mib, 0}},
		{detect(0, tree("", "", "proc/meminfo", "MemTotal:     524288 kB\nMemFree: 1 kB\n"), 0, 900*mib), Limit{512 * mib, Machine, 0, 0}},
		{detect(0, limited, 1, 0), Limit{500 * mib, Cgroup, 500 * mib, MinBytes}},
		{detect(0, tree("0::/\n", v2Mount, "cg/memory.high", "524288000"), 0, 700*mib), Limit{500 * mib, Cgroup, 500 * mib, 0}},
		{detect(0, fstest.MapFS{}, 0, 2*AmpleBytes), Limit{2 * AmpleBytes, Machine, 0, 0}},
		{detect(0, fstest.MapFS{}, 0, 0), Limit{AmpleBytes, Unknown, 0, 0}},
	} {
		if c.got != c.want {
			t.Errorf("got %+v, want %+v", c.got, c.want)
		}
	}
}

func TestWarnsAboveTheCgroupLimit(t *testing.T) {
	for cgroup, want := range map[int64]int{0: 0, 99: 1, 100: 0} {
		core, warnings := observer.New(zap.WarnLevel)
		Limit{Bytes: 100, CgroupBytes: cgroup}.Log(zap.New(core))
		if warnings.Len() != want {
			t.Errorf("cgroup limit %d: %d warnings, want %d", cgroup, warnings.Len(), want)
		}
	}
}

func TestSoftLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	defer func(bytes int64) { goMemLimitBytes = bytes }(goMemLimitBytes)
	for given, want := range map[int64]int64{math.MaxInt64: 850 * mib, 1000 * mib: 850 * mib, 900 * mib: 850 * mib, 300 * mib: 300 * mib} {
		goMemLimitBytes = given
		Limit{Bytes: 1000 * mib, Source: Flag}.SetSoftLimit()
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("GOMEMLIMIT=%d: the soft limit is %d, want %d", given, got, want)
		}
	}
}

func TestMachineMemory(t *testing.T) {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" && runtime.GOOS != "windows" {
		t.Skip("not detected on this system")
	}
	if got := machineBytes(); got < MinBytes || got > 1<<50 {
		t.Errorf("the machine has %d bytes", got)
	}
}

func TestSharesStayWithinASixthOfTheBudget(t *testing.T) {
	for _, budget := range []int64{256 * mib, 1024 * mib, AmpleBytes} {
		s := Divide(Limit{Bytes: budget}, 3*mib/2)
		sum := 2*s.SnapshotAfterBytes + s.CatchupBytes + max(s.UncommittedBytes+s.ForwardedBytes, s.BacklogBytes+s.PeerBytes) +
			2*s.WriteBufferBytes + s.WatchBytes + Limit{Bytes: budget}.ServerLogBytes()
		if sum > budget/6 {
			t.Errorf("%d MiB of %d: %+v", sum/mib, budget/mib, s)
		}
	}
	if s := Divide(Limit{Bytes: MinBytes}, 10*mib); min(s.UncommittedBytes, s.BacklogBytes, s.ForwardedBytes, s.PeerBytes) < 10*mib {
		t.Errorf("the largest request does not fit: %+v", s)
	}
}

func TestFollowReportsLastingChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		readings, stop := []int64{1, 1, 9, 1, 3, 3, 3, 2, 2}, make(chan struct{})
		var got []int64
		Limit{Bytes: 1}.follow(stop, func() (l Limit) {
			if l.Bytes, readings = readings[0], readings[1:]; len(readings) == 0 {
				close(stop)
			}
			return l
		}, func(l Limit) { got = append(got, l.Bytes) })
		if want := []int64{3, 2}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
