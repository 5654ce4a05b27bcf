package main

import (
	"go/build"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// linuxOnly makes //... skip a target on other systems, along with the targets that depend on it. Gazelle never writes this attribute.
const linuxOnly = `    target_compatible_with = ["@platforms//os:linux"],` + "\n"

// These match BUILD files as Gazelle formats them.
var (
	goRule   = regexp.MustCompile(`(?ms)^go_(library|test)\(\n.*?^\)$`)
	srcsList = regexp.MustCompile(`(?m)^    srcs = \[[^\]]*\]`)
	goSource = regexp.MustCompile(`"([^"]+\.go)"`)
)

// platforms updates linuxOnly in all BUILD files, and returns the names of those that were stale.
func platforms(check bool) (stale []string, err error) {
	err = filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case entry.Name() != "BUILD.bazel":
			return nil
		}
		before, err := os.ReadFile(path)
		after := goRule.ReplaceAllStringFunc(string(before), func(rule string) string { return constrain(filepath.Dir(path), rule) })
		if err != nil || after == string(before) {
			return err
		}
		stale = append(stale, path)
		if check {
			return nil
		}
		return os.WriteFile(path, []byte(after), 0o644)
	})
	return stale, err
}

// constrain returns the rule with linuxOnly if it has sources for Linux and none for macOS, and otherwise without it.
func constrain(dir, rule string) string {
	switch {
	case hasSources(dir, rule, "darwin") || !hasSources(dir, rule, "linux"):
		return strings.Replace(rule, linuxOnly, "", 1)
	case strings.Contains(rule, linuxOnly):
		return rule
	default:
		return strings.TrimSuffix(rule, ")") + linuxOnly + ")"
	}
}

func hasSources(dir, rule, system string) bool {
	target := build.Default
	target.GOOS, target.GOARCH, target.CgoEnabled = system, "amd64", false
	for _, source := range goSource.FindAllStringSubmatch(srcsList.FindString(rule), -1) {
		if ok, _ := target.MatchFile(dir, source[1]); ok { // Gazelle reports a missing file.
			return true
		}
	}
	return false
}
