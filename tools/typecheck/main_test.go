package main

import (
	"os"
	"testing"
	"testing/fstest"

	. "github.com/onsi/gomega"
)

func TestLinuxOnlyCodeFailsForMacOS(t *testing.T) {
	g, dir := NewWithT(t), t.TempDir()
	g.Expect(os.CopyFS(dir, fstest.MapFS{
		"go.mod":           {Data: []byte("module m\ngo 1.26")},
		"body/a_test.go":   {Data: []byte(`package a; import "syscall"; func f() { syscall.Gettid() }`)},
		"linux/a_linux.go": {Data: []byte(`package a`)},
		"importer/a.go":    {Data: []byte(`package a; import _ "m/linux"`)},
		"soft/a_darwin.go": {Data: []byte(`package a; import "os"`)},
	})).To(Succeed())
	g.Expect(check(dir, "linux/amd64", []string{"./..."})).To(Succeed())
	g.Expect(check(dir, "darwin/arm64", []string{"./..."})).To(MatchError(And(
		ContainSubstring("undefined: syscall.Gettid"), ContainSubstring("build constraints exclude"), ContainSubstring(`"os" imported and not used`))))
}
