//go:build linux

package manual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/node/namespaces"
	"quoin.dev/quoin/tools/release/assemble"
	"quoin.dev/quoin/tools/release/compile"
	"quoin.dev/quoin/tools/release/linuxpkg"
	"quoin.dev/quoin/tools/release/spec"
)

const root = "../.."

// TestPages runs each page from top to bottom, on new machines.
func TestPages(t *testing.T) {
	eachPage(t, func(t *testing.T, name string, p page) { runSteps(t, name, p.inOrder()) })
}

// onlyAtNight skips a slow test unless the environment asks for it.
func onlyAtNight(t *testing.T) {
	t.Helper()
	if os.Getenv("QUOIN_MANUAL") != "all" {
		t.Skip("slow; set QUOIN_MANUAL=all")
	}
}

// TestSections runs each section without those above it, on new machines.
func TestSections(t *testing.T) {
	onlyAtNight(t)
	eachPage(t, func(t *testing.T, name string, p page) {
		for i, s := range p {
			if steps := p.alone(i); len(steps) > 0 {
				t.Run(s.anchor, func(t *testing.T) {
					t.Parallel()
					runSteps(t, name, steps)
				})
			}
		}
	})
}

func eachPage(t *testing.T, test func(t *testing.T, name string, p page)) {
	t.Parallel()
	pages, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, name := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".md"), func(t *testing.T) {
			t.Parallel()
			markdown, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			p, err := parse(bytes.NewReader(markdown))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			test(t, name, p)
		})
	}
}

// possible says why this machine can not have others.
func possible() error {
	if runtime.GOOS != "linux" {
		return errors.New("they are made of namespaces of Linux")
	}
	if _, err := os.Stat("/usr/bin/dpkg"); err != nil {
		return errors.New("there is no dpkg to install the package with")
	}
	return namespaces.Check()
}

// stage is the directory in which the package is built.
var stage string

func TestMain(m *testing.M) {
	var err error
	if stage, err = os.MkdirTemp("", "quoin-manual"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(stage)
	m.Run()
}

// debianPackage builds the package for this machine once, and returns its path.
var debianPackage = sync.OnceValues(func() (string, error) {
	table, err := spec.ReadTable(root)
	if err != nil {
		return "", err
	}
	r := &spec.Release{Table: *table, Root: root, Version: "0.0.0-manual", Commit: strings.Repeat("0", 40), Time: time.Unix(1_700_000_000, 0)}
	p := spec.Platform{OS: "linux", Arch: runtime.GOARCH}
	if _, err := compile.Run(context.Background(), r, spec.Build{Platform: p, Programs: r.Programs, Out: filepath.Join(stage, "bin")}); err != nil {
		return "", err
	}
	if err := assemble.Texts(r, stage); err != nil {
		return "", err
	}
	file, err := linuxpkg.Write(r, p, "deb", stage, stage)
	return filepath.Join(stage, file), err
})

func runSteps(t *testing.T, page string, steps []step) {
	if err := possible(); err != nil {
		t.Skip("no machines to run the commands on: ", err)
	}
	pkg, err := debianPackage()
	if err != nil {
		t.Fatal(err)
	}
	used := func(name string) bool {
		return slices.ContainsFunc(steps, func(s step) bool {
			return s.skip == "" && (s.on == name || (s.on == everywhere || s.on == oneByOne) && name != names[3])
		})
	}
	host, err := namespaces.New()
	if err != nil {
		t.Fatal(err)
	}
	defer host.Close()
	dir, machines := t.TempDir(), map[string]*machine{}
	hosts := "127.0.0.1 localhost\n"
	for _, name := range names {
		if !used(name) {
			continue
		}
		n, err := host.New(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		machines[name] = &machine{node: n}
		hosts += fmt.Sprintln(n.Addr(), name)
	}
	file := filepath.Join(dir, "hosts")
	if err := os.WriteFile(file, []byte(hosts), 0o644); err != nil {
		t.Fatal(err)
	}
	for name, m := range machines {
		if machines[name], err = install(t.Context(), m.node, file, pkg, dir); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range steps {
		if s.skip != "" {
			t.Logf("%s:%d: not run: %s", page, s.line, s.skip)
			continue
		}
		on := []string{s.on}
		if s.on == everywhere || s.on == oneByOne {
			on = names[:3]
		}
		var running sync.WaitGroup
		for _, name := range on {
			running.Go(func() {
				printed, err := machines[name].run(t.Context(), s.commands)
				switch {
				case (err != nil) != s.fails:
					t.Errorf("%s:%d: on %s: error %v\n%s", page, s.line, name, err, printed)
				case s.prints != "" && !matches(printed, s.prints):
					t.Errorf("%s:%d: on %s: printed\n%s\nwant\n%s", page, s.line, name, printed, s.prints)
				}
			})
			if s.on == oneByOne {
				running.Wait()
			}
		}
		running.Wait()
		if t.Failed() {
			return // what follows builds on it
		}
	}
}
