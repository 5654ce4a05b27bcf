package version

import (
	"strings"

	"github.com/coreos/go-semver/semver"
)

// These names exist for compatibility with etcd's version package.
var (
	// Version is API.
	Version = API
	// MinClusterVersion is MinCluster.
	MinClusterVersion = MinCluster
	// APIVersion is the major.minor part of API, which a cluster of such members uses as its version.
	APIVersion = Cluster(API)
)

// The minor versions of the API.
var (
	V3_0 = semver.Version{Major: 3, Minor: 0}
	V3_1 = semver.Version{Major: 3, Minor: 1}
	V3_2 = semver.Version{Major: 3, Minor: 2}
	V3_3 = semver.Version{Major: 3, Minor: 3}
	V3_4 = semver.Version{Major: 3, Minor: 4}
	V3_5 = semver.Version{Major: 3, Minor: 5}
	V3_6 = semver.Version{Major: 3, Minor: 6}
	V3_7 = semver.Version{Major: 3, Minor: 7}
	V3_8 = semver.Version{Major: 3, Minor: 8}
	V4_0 = semver.Version{Major: 4, Minor: 0}

	// AllVersions lists the versions of API releases in ascending order.
	AllVersions = []semver.Version{V3_0, V3_1, V3_2, V3_3, V3_4, V3_5, V3_6, V3_7, V4_0}
)

// Versions is the response of the /version endpoint.
type Versions struct {
	Server  string `json:"etcdserver"`
	Cluster string `json:"etcdcluster"`
	Storage string `json:"storage"`
}

// Cluster returns the major and minor version of a version: "3.7" for "3.7.4". Text with less than two dots is returned as it is.
func Cluster(v string) string {
	parts := strings.SplitN(v, ".", 3)
	if len(parts) < 3 {
		return v
	}
	return parts[0] + "." + parts[1]
}

// Compare returns -1, 0 or 1 as a is below, equal to or above b.
func Compare(a, b semver.Version) int { return a.Compare(b) }

// Equal reports whether two versions are the same, whatever their metadata.
func Equal(a, b semver.Version) bool { return Compare(a, b) == 0 }

// LessThan reports whether a is below b.
func LessThan(a, b semver.Version) bool { return Compare(a, b) < 0 }
