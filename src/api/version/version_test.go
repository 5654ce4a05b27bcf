package version_test

import (
	"strings"
	"testing"

	"github.com/coreos/go-semver/semver"

	"quoin.dev/api/version"
)

func TestTextStartsWithTheAPIVersion(t *testing.T) {
	lines := strings.Split(version.Text(), "\n")
	want := []string{"etcd Version: 3.7.5", "quoin Version: " + version.Product, "Git SHA: ", "Go Version: go", "Go OS/Arch: "}
	for i, prefix := range want {
		if !strings.HasPrefix(lines[i], prefix) {
			t.Errorf("line %d is %q, want prefix %q", i, lines[i], prefix)
		}
	}
}

func TestClusterKeepsMajorAndMinor(t *testing.T) {
	for full, want := range map[string]string{"3.7.5": "3.7", "3.7.5-rc.1": "3.7", "3.7": "3.7", "": ""} {
		if got := version.Cluster(full); got != want {
			t.Errorf("Cluster(%q) is %q, want %q", full, got, want)
		}
	}
}

func TestVersionsAreInOrder(t *testing.T) {
	for i, v := range version.AllVersions[1:] {
		if !version.LessThan(version.AllVersions[i], v) {
			t.Errorf("%s is not below %s", version.AllVersions[i], v)
		}
	}
	this := *semver.New(version.API)
	if version.LessThan(this, version.V3_7) || !version.LessThan(this, version.V3_8) {
		t.Errorf("%s is no release of 3.7", version.API)
	}
}
