package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/probe"
)

// alertsWait bounds the requests for the alerts. The script asks again every few seconds.
const alertsWait = 2 * time.Second

// An alarm is an active alarm, with the name of its member if it has one.
type alarm struct {
	Type   pb.AlarmType
	Member string
}

// alerts updates the bar above every page with the alarms and a missing leader. Its requests need no quorum and append nothing to the
// raft log. If no member responds, the bar stays as it is.
func (r *request) alerts() {
	ctx, cancel := context.WithTimeout(r.http.Context(), min(r.Timeout, alertsWait))
	defer cancel()
	status, err := r.client.Status(ctx, "")
	if err != nil {
		return
	}
	active := probe.AlarmsIn(status)
	var members []*client.Member
	if len(active) > 0 {
		list, _ := r.client.MemberList(ctx, client.WithSerializable()) // an ID will do instead of a name
		members = list.GetMembers()
	}
	var alarms []alarm
	for _, a := range active {
		name := ""
		if i := slices.IndexFunc(members, func(m *client.Member) bool { return m.ID == a.MemberID }); i >= 0 {
			name = label(members[i].Name)
		}
		if a.MemberID != 0 {
			name = cmp.Or(name, fmt.Sprintf("%x", a.MemberID))
		}
		alarms = append(alarms, alarm{a.Alarm, name})
	}
	r.render(update{Alerts: true}, "alerts", data{"Alarms": alarms, "Leaderless": status.Leader == 0})
}
