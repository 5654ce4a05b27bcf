package diagnosis

import (
	"fmt"
	"slices"
)

// Require makes the verdict Unavailable if the members that respond are not the expected cluster. A zero argument requires nothing.
func (r *Report) Require(clusterID uint64, minVoters int) {
	other := slices.IndexFunc(r.Members, func(l Line) bool { return l.Status != nil && l.Status.GetHeader().GetClusterId() != clusterID })
	switch {
	case clusterID != 0 && other >= 0:
		r.outage = fmt.Sprintf("the cluster ID is %x, expected %x", r.Members[other].Status.GetHeader().GetClusterId(), clusterID)
	case r.Voters > 0 && r.Voters < minVoters:
		r.outage = fmt.Sprintf("the cluster has %d voting %s, expected at least %d", r.Voters, plural(r.Voters, "member", "members"), minVoters)
	default:
		return
	}
	r.Verdict = Unavailable
	r.Reasons = slices.Insert(r.Reasons, 0, "This is not the expected cluster. Check --endpoints. "+
		"If a member started without its data and bootstrapped a new cluster, stop it and correct its --data-dir. "+initialSettingsAdvice)
}
