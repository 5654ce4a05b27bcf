package probe

import (
	"slices"

	"google.golang.org/protobuf/encoding/prototext"

	pb "quoin.dev/api/etcdserverpb"
)

// AlarmsIn returns the alarms that members list among the errors of their status. Unlike a list of alarms, that needs no quorum and
// appends nothing to the raft log.
func AlarmsIn(statuses ...*pb.StatusResponse) (alarms []*pb.AlarmMember) {
	for _, s := range statuses {
		for _, text := range s.GetErrors() {
			a := new(pb.AlarmMember)
			if prototext.Unmarshal([]byte(text), a) != nil || a.Alarm == pb.AlarmType_NONE {
				continue
			}
			if !slices.ContainsFunc(alarms, func(b *pb.AlarmMember) bool { return a.MemberID == b.MemberID && a.Alarm == b.Alarm }) {
				alarms = append(alarms, a)
			}
		}
	}
	return alarms
}
