package main

import (
	"os"
	"testing"

	. "github.com/onsi/gomega"
)

func TestPlatformsFollowBuildConstraints(t *testing.T) {
	g := NewWithT(t)
	t.Chdir(t.TempDir())
	write := func(name, text string) { g.Expect(os.WriteFile(name, []byte(text), 0o600)).To(Succeed()) }
	const rule = "go_library(\n    srcs = [\"a.go\", \"b_linux.go\"],\n"
	write("BUILD.bazel", rule+")\n")
	write("a.go", "//go:build linux\n\npackage a")
	write("b_linux.go", "package a")
	g.Expect(platforms(true)).To(ConsistOf("BUILD.bazel"))
	g.Expect(platforms(false)).To(ConsistOf("BUILD.bazel"))
	g.Expect(os.ReadFile("BUILD.bazel")).To(BeEquivalentTo(rule + linuxOnly + ")\n"))
	g.Expect(platforms(true)).To(BeEmpty())

	write("a.go", "package a")
	g.Expect(platforms(false)).To(ConsistOf("BUILD.bazel"))
	g.Expect(os.ReadFile("BUILD.bazel")).To(BeEquivalentTo(rule + ")\n"))
}
