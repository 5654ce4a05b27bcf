package diagnosis

import (
	"fmt"

	"quoin.dev/api/version"
)

// This file reads the versions that members report.

// EtcdVersion is a release of etcd 3. The zero value means unknown.
type EtcdVersion struct{ Minor, Patch int }

// CurrentEtcdVersion is the release that quoin implements.
var CurrentEtcdVersion = ParseEtcdVersion(version.API)

// ParseEtcdVersion reads "3.5" or "3.5.21", and ignores a suffix. Anything else is unknown.
func ParseEtcdVersion(text string) (v EtcdVersion) {
	_, _ = fmt.Sscanf(text, "3.%d.%d", &v.Minor, &v.Patch) // a missing part stays 0
	return v
}

// Before reports whether v is known to be older than 3.minor.
func (v EtcdVersion) Before(minor int) bool { return v.Minor > 0 && v.Minor < minor }

// Series returns the version without the patch, as in "3.5".
func (v EtcdVersion) Series() string { return fmt.Sprintf("3.%d", v.Minor) }

func (v EtcdVersion) String() string { return fmt.Sprintf("3.%d.%d", v.Minor, v.Patch) }
