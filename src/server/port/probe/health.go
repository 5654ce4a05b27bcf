package probe

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	pb "quoin.dev/api/etcdserverpb"
)

// serveHealth serves /health as one JSON object. A member is healthy if it has no alarms except those that the request excludes,
// has a leader, completes a read, reports no problem itself, and needs no stalled disk for a quorum. With serializable=true, only
// local checks run. The response gives the reason for the first failure.
func (c *checks) serveHealth(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	body := struct {
		Health string `json:"health"`
		Reason string `json:"reason"`
	}{Health: "true"}
	if body.Reason = c.unhealthy(r.Context(), query["exclude"], query.Get("serializable") == "true"); body.Reason != "" {
		body.Health = "false"
	}
	c.observer.Health(body.Reason == "")
	text, err := json.Marshal(body)
	if err != nil || body.Reason != "" {
		http.Error(w, string(text), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write(text)
}

func (c *checks) unhealthy(ctx context.Context, excluded []string, alone bool) (reason string) {
	asked := []*check{c.alarms, c.leader, c.latest, c.selfReported, c.trusted, c.writable}
	if alone {
		asked = []*check{c.alarms, c.local}
	}
	for i, err := range runAll(ctx, asked) {
		if reason := c.explain(asked[i], err, excluded); reason != "" {
			return reason
		}
	}
	return ""
}

// explain converts a check's error to etcd's reason string. It returns "" if the check passed.
func (c *checks) explain(of *check, err error, excluded []string) string {
	var raised alarmsRaised
	switch {
	case err == nil:
		return ""
	case errors.As(err, &raised):
		i := slices.IndexFunc(raised, func(a *pb.AlarmMember) bool { return !slices.Contains(excluded, a.Alarm.String()) })
		if i < 0 {
			return ""
		}
		return "ALARM " + raised[i].Alarm.String()
	case of == c.leader && err == errNoLeader:
		return "RAFT NO LEADER"
	case of == c.selfReported, of == c.trusted, of == c.writable:
		return "MEMBER ERROR:" + err.Error()
	case err == errTimeout:
		err = context.DeadlineExceeded
	}
	return "RANGE ERROR:" + err.Error()
}
