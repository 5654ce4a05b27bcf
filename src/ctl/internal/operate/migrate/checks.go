package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/probe"
	"quoin.dev/ctl/internal/operate/admin"
)

// oldestPatch is, by minor version, the oldest patch release that can share a cluster with quoin.
var oldestPatch = map[int]int{4: 23, 5: 5, 6: 11, 7: 0}

// oldestPatchWithAuth is the same while authentication is enabled. No release of 3.4 has all permission checks.
var oldestPatchWithAuth = map[int]int{5: 36, 6: 11, 7: 0}

func needsSwitch(m admin.Member) bool { return m.Software.Implementation != "quoin" }

func cannotMix(m admin.Member) bool { return versionOf(m).Patch < oldestPatch[versionOf(m).Minor] }

func lacksPermissionChecks(m admin.Member) bool {
	oldest, exists := oldestPatchWithAuth[versionOf(m).Minor]
	return !exists || versionOf(m).Patch < oldest
}

// checkPermissions warns if authentication rules out a rolling migration.
func checkPermissions(members admin.Members, auth bool) []Check {
	lax := members.Where(needsSwitch).Where(lacksPermissionChecks)
	if !auth || len(members) == 1 || len(lax) == 0 {
		return nil
	}
	v := versionOf(lax[0])
	oldest, exists := oldestPatchWithAuth[v.Minor]
	target := fmt.Sprintf("%s.%d", v.Series(), oldest)
	if !exists {
		target = fmt.Sprintf("3.5.%d", oldestPatchWithAuth[5])
	}
	return []Check{{"auth", warning, fmt.Sprintf("With authentication, quoin does not share a cluster with %s, which lacks permission checks. "+
		"To migrate without downtime, upgrade to etcd %s or later first.", lax[0].Name(), target)}}
}

func checkVersions(members admin.Members) Check {
	members = members.Where(func(m admin.Member) bool { return m.Status != nil })
	check := func(result outcome, advice string) Check {
		return Check{"versions", result, withSoftware(members) + "." + advice}
	}
	old := members.Where(needsSwitch)
	for _, m := range old {
		v := versionOf(m)
		switch _, supported := oldestPatch[v.Minor]; {
		case v.Before(4):
			return check(failed, " Upgrade to etcd 3.4 first.")
		case !supported:
			return check(failed, fmt.Sprintf(" This release of quoin replaces etcd 3.4 to %s; use a newer one.", diagnosis.CurrentEtcdVersion.Series()))
		case m.Status.GetDowngradeInfo().GetEnabled():
			return check(failed, " A downgrade is in progress; finish or cancel it first.")
		case v.Minor != versionOf(old[0]).Minor:
			return check(failed, " Bring all etcd members to one minor version first.")
		}
	}
	if slices.ContainsFunc(old, cannotMix) {
		v := versionOf(old[0])
		return check(warning, fmt.Sprintf(" To migrate without downtime, upgrade to etcd %s.%d or later first.", v.Series(), oldestPatch[v.Minor]))
	}
	return check(passed, "")
}

// checkMembers finds stale members. They use up the fault tolerance that a restart needs, and prevent finalizing.
func checkMembers(members admin.Members) Check {
	var stale []string
	for _, m := range members.Down() {
		stale = append(stale, fmt.Sprintf("%s (%s)", m.Name(), m.Problem()))
	}
	if len(stale) > 0 {
		return Check{"members", failed, "Every member must be up. Start, repair or remove " + strings.Join(stale, ", ") + "."}
	}
	return Check{"members", passed, "All are up."}
}

// checkStoredMembers finds members that were removed from the cluster but not from its database, a known fault of etcd before 3.6.
func checkStoredMembers(members []Member, storedIDs []string) []Check {
	stale := slices.DeleteFunc(storedIDs, func(id string) bool { return slices.ContainsFunc(members, func(m Member) bool { return m.ID == id }) })
	if len(stale) == 0 {
		return nil
	}
	return []Check{{"members", warning, "Only the database lists " + strings.Join(stale, ", ") +
		". quoin ignores such leftovers of etcd 3.4 and 3.5. If you have just added a member, rehearse again."}}
}

func checkAlarms(f diagnosis.Facts) Check {
	alarms := slices.Clone(f.Alarms)
	for _, m := range f.Members { // a user may be unable to list them
		alarms = append(alarms, probe.AlarmsIn(m.Status)...)
	}
	var names []string
	for _, a := range alarms {
		names = append(names, a.Alarm.String())
	}
	if slices.Sort(names); len(names) > 0 {
		return Check{"alarms", failed, "Resolve and disarm " + strings.Join(slices.Compact(names), " and ") + " first."}
	}
	return Check{"alarms", passed, "None."}
}

// checkHealth repeats what status would report.
func checkHealth(report diagnosis.Report) []Check {
	result := failed
	switch report.Verdict {
	case diagnosis.Healthy:
		result = passed
	case diagnosis.Degraded:
		result = warning
	}
	checks := []Check{{"status", result, report.Summary() + "."}}
	for _, reason := range report.Reasons {
		checks = append(checks, Check{"status", result, reason})
	}
	for _, note := range report.Notes {
		checks = append(checks, Check{"status", unknown, note + "."})
	}
	return checks
}

// checkV2 looks for keys of the v2 API, which are in no snapshot. listRoot fetches the top directory from a member.
func checkV2(members admin.Members, allowed bool, listRoot func(admin.Member) ([]byte, error)) Check {
	const name = "v2 keys"
	old := members.Where(func(m admin.Member) bool { return versionOf(m).Before(6) })
	if len(old) == 0 {
		return Check{name, passed, "These versions have none."}
	}
	why := "the v2 API is off"
	for _, m := range old {
		var root struct{ Node *struct{ Nodes []struct{} } }
		page, err := listRoot(m)
		if err == nil && (json.Unmarshal(page, &root) != nil || root.Node == nil) {
			err = errors.New("unexpected response")
		}
		const found = "The cluster has v2 keys, which quoin does not serve and a rollback does not bring back."
		switch {
		case errors.Is(err, admin.ErrNoPage):
		case err != nil:
			why = fmt.Sprintf("the v2 API cannot be read (%v)", err)
		case len(root.Node.Nodes) == 0:
			return Check{name, passed, "The v2 API lists none. It hides names that start with _; quoin checks for those at its first start."}
		case allowed:
			return Check{name, warning, found + " The steps export them."}
		default:
			return Check{name, failed, found + " Move their clients to the v3 API or to `quoin-proxy v2`, then rehearse with --allow-v2-keys."}
		}
	}
	return Check{name, unknown, "They are in no snapshot, and " + why + ". quoin checks for them at its first start."}
}

// checkV2Auth warns if the v2 API has authentication enabled. fetch gets that setting from a member, which needs no login.
func checkV2Auth(members admin.Members, fetch func(admin.Member) ([]byte, error)) []Check {
	for _, m := range members.Where(func(m admin.Member) bool { return versionOf(m).Before(6) }) {
		var auth struct{ Enabled bool }
		page, err := fetch(m)
		if err == nil && json.Unmarshal(page, &auth) == nil && auth.Enabled {
			return []Check{{"v2 auth", warning, "quoin discards v2 users and roles, so a rollback to etcd turns v2 authentication off. " +
				"After a rollback, start etcd with --enable-v2=false, or block its clients until you have set up v2 authentication again."}}
		}
	}
	return nil
}
