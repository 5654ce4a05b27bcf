package simruntime

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"quoin.dev/quoin/internal/build"
)

//go:embed runtime.go.txt
var scheduler string

// added holds the files that the overlay adds to the standard library.
var added = map[string]string{
	"runtime/sim.go": scheduler,
	"context/sim.go": `package context
import "slices"
func simInOrder(children map[canceler]int) (list []canceler) {
	for c := range children { list = append(list, c) }
	slices.SortFunc(list, func(a, b canceler) int { return children[a] - children[b] })
	return list
}
`,
	"sync/sim.go": "package sync\nvar SimBeforeLock = func() {}\n",
	"syscall/sim.go": "package syscall\nvar SimBeforePwrite = func(int, int, int64) error { return nil }\n" +
		"var SimBeforePread = func() error { return nil }\n" +
		"var SimBeforeSync = func(int) error { return nil }\n",
}

// edit replaces a text that occurs exactly once in a file of the standard library.
type edit struct{ file, old, new string }

func after(file, anchor, text string) edit { return edit{file, anchor, anchor + text} }

const syscalls = "syscall/zsyscall_linux_" + runtime.GOARCH + ".go"

var edits = []edit{
	// Scheduling: a seeded choice among the runnable goroutines, and no preemption by real time.
	after("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {", "if simEnqueue(gp) { return }"),
	after("runtime/proc.go", "func globrunqput(gp *g) {", "if simEnqueue(gp) { return }"),
	{"runtime/proc.go", "tryWakeP := findRunnable()", "tryWakeP := simFindRunnable()"},
	after("runtime/proc.go", "func retake(now int64) uint32 {", "if sim.active { return 0 }"),

	// Randomness: hash keys, maps, math/rand, select, and the order of timers that are due together.
	{"runtime/rand.go", "globalRand.state.Init(*seed)", "globalRand.state.Init([32]byte{})"},
	after("runtime/rand.go", "func rand() uint64 {", "if getg().bubble != nil { return simRand() }"),
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "randn(uint32(norder + 1))"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(simRand())"},

	// A context cancels its children in the order of their creation. The order of a map with pointer keys depends on the addresses.
	{"context/context.go", "children map[canceler]struct{}", "born int; children map[canceler]int"},
	{"context/context.go", "make(map[canceler]struct{})", "make(map[canceler]int)"},
	{"context/context.go", "p.children[child] = struct{}{}", "p.born++; p.children[child] = p.born"},
	{"context/context.go", "for child := range c.children {", "for _, child := range simInOrder(c.children) {"},

	// Mutexes: waiting for one lets time pass, and their starvation mode follows the fake clock.
	after("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
		"waitReasonSyncMutexLock: true, waitReasonSyncRWMutexRLock: true, waitReasonSyncRWMutexLock: true, waitReasonSemacquire: true,"),
	after("runtime/sema.go", "func internal_sync_nanotime() int64 {", "if b := getg().bubble; b != nil { return b.now }"),

	// Processes.
	after("runtime/runtime2.go", "bubble  *synctestBubble", "; simProcess *SimProcess"),
	after("runtime/proc.go", "newg.bubble = callergp.bubble", "; newg.simProcess = callergp.simProcess"),
	after("runtime/proc.go", "gp.bubble = nil", "; gp.simProcess = nil"),
	{"runtime/time.go", "return sec, nsec, 0", "return simNow(bubble.now)"},
	after("runtime/time.go", "type timer struct {", "simProcess *SimProcess"),
	after("runtime/time.go", "t := new(timeTimer)", "; t.simProcess = getg().simProcess"),
	{"runtime/time.go", "t.when = next\n", "if t.simProcess != nil && t.simProcess.Killed { next = 0 }; t.when = next\n"},

	// Skipping time.
	after("runtime/synctest.go", "bubble.now = next", " + sim.skip; sim.skip = 0"),

	// Without a garbage collector all memory is fresh, and page faults would take a third of the time.
	{"runtime/mem_linux.go", "// Disable huge pages if the GODEBUG", "sysHugePageOS(v, n) //"},

	// Hooks.
	after("sync/mutex.go", "func (m *Mutex) Lock() {", "SimBeforeLock()"),
	after("sync/rwmutex.go", "func (rw *RWMutex) RLock() {", "SimBeforeLock()"),
	after(syscalls, "func Fsync(fd int) (err error) {", "if err = SimBeforeSync(fd); err != nil { return }"),
	after(syscalls, "func Fdatasync(fd int) (err error) {", "if err = SimBeforeSync(fd); err != nil { return }"),
	after(syscalls, "func pread(fd int, p []byte, offset int64) (n int, err error) {", "if err = SimBeforePread(); err != nil { return }"),
	after(syscalls, "func pwrite(fd int, p []byte, offset int64) (n int, err error) {",
		"if err = SimBeforePwrite(fd, len(p), offset); err != nil { return }"),
}

// Overlay writes the edited files to dir, and returns the replacements for `go build -overlay`. It fails if an edit does not fit the
// installed version of Go.
func Overlay(ctx context.Context, dir string) (map[string]string, error) {
	toolchain, err := build.FindToolchain(ctx)
	if err != nil {
		return nil, err
	}
	library := filepath.Join(toolchain.Root, "src")
	files := maps.Clone(added)
	for _, e := range edits {
		if files[e.file] == "" {
			source, err := os.ReadFile(filepath.Join(library, e.file))
			if err != nil {
				return nil, err
			}
			files[e.file] = string(source)
		}
		if n := strings.Count(files[e.file], e.old); n != 1 {
			return nil, fmt.Errorf("simruntime: expected %q once in Go's %s, found it %d times: adapt overlay.go to this version of Go", e.old, e.file, n)
		}
		files[e.file] = strings.Replace(files[e.file], e.old, e.new, 1)
	}
	replace := map[string]string{}
	for name, source := range files {
		path := filepath.Join(dir, strings.ReplaceAll(name, "/", "-"))
		if err := os.WriteFile(path, []byte(source), 0o644); err != nil {
			return nil, err
		}
		replace[filepath.Join(library, name)] = path
	}
	return replace, nil
}
