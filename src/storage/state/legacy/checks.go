package legacy

import (
	"fmt"
	"math"

	"github.com/coreos/go-semver/semver"
)

// Check is something that quoin verifies when it applies an entry, and some etcd releases do not. It maps each affected minor version to
// the first patch release with the check.
type Check map[int64]int64

const never = math.MaxInt64

// The checks.
var (
	// NestedPermissions are those of a nested transaction (CVE-2026-33343).
	NestedPermissions = Check{4: 42, 5: 28, 6: 9}
	// PutOptions are the permissions for the lease and the previous value of a put in a transaction (CVE-2026-44283).
	PutOptions = Check{4: 44, 5: 30, 6: 11}
	// PermissionsInAlarm are all permissions from the raising of an alarm until it ends or the member restarts (etcd#22386).
	PermissionsInAlarm = Check{4: never, 5: 36}
	// NestedCost makes NOSPACE reject a put in a nested transaction (etcd#22139).
	NestedCost = Check{4: never, 5: 33, 6: 14}
	// EmptyGrant rejects a permission whose key or range is empty (etcd#15619).
	EmptyGrant = Check{4: 25, 5: 8}
	// ForeignReads makes a read fail its transaction also on the members that did not propose it (etcd#18667).
	ForeignReads = Check{4: never, 5: never, 6: never}
)

// SkippedBy reports whether an etcd release lacks the check. An unknown release has it.
func (c Check) SkippedBy(release string) bool {
	v, err := semver.NewVersion(release)
	return err == nil && v.Major == 3 && v.Patch < c[v.Minor]
}

// CheckPermissions returns an error if an etcd release must not share a cluster with quoin while authentication is enabled. Nobody can
// tell which entries such a member applies during an alarm, and its clients could bypass quoin's checks.
func CheckPermissions(release string) error {
	v, err := semver.NewVersion(release)
	if err != nil || v.Major != 3 || v.Patch >= firstWithPermissions(v.Minor) {
		return nil
	}
	return fmt.Errorf("etcd %s lacks permission checks, and cannot share a cluster with quoin while authentication is enabled; %s",
		release, PermissionsStep(release))
}

// PermissionsStep says how to migrate from a release that fails CheckPermissions.
func PermissionsStep(release string) string {
	const allAtOnce = "stop all etcd members, and then start quoin on each"
	minor := semver.New(release).Minor
	if patch := firstWithPermissions(minor); patch != never {
		return fmt.Sprintf("first upgrade the etcd members to 3.%d.%d or later, or %s", minor, patch, allAtOnce)
	}
	return allAtOnce
}

func firstWithPermissions(minor int64) (patch int64) {
	return max(NestedPermissions[minor], PutOptions[minor], PermissionsInAlarm[minor])
}
