package console

import (
	"slices"
	"time"

	"quoin.dev/client"
)

// shownEvents is how many events the page keeps. When more arrive between two updates, the older ones are only counted.
const shownEvents = 200

// An event holds only what is shown, not the value.
type event struct {
	Time     time.Time
	Revision int64
	Deleted  bool
	Key      []byte
	Preview  string
}

func (r *request) watch() error {
	prefix, started := r.keyParam("prefix"), r.param("start") != ""
	if r.show("watch", data{"Prefix": prefix, "Started": started, "Limit": shownEvents}); !started {
		return nil
	}
	responses := r.client.Watch(client.WithRequireLeader(r.ctx), prefix, client.WithPrefix(), client.WithFragment())
	tick := time.NewTicker(updateInterval)
	defer tick.Stop()
	var events []event
	for total := 0; ; {
		select {
		case resp, ok := <-responses:
			if !ok || resp.Err() != nil {
				return resp.Err()
			}
			total += len(resp.Events)
			for _, e := range resp.Events[max(0, len(resp.Events)-shownEvents):] {
				events = append(events, event{time.Now(), e.Kv.ModRevision, e.Type == client.EventTypeDelete, e.Kv.Key, preview(e.Kv.Value)})
			}
			events = events[max(0, len(events)-shownEvents):]
		case <-tick.C:
			slices.Reverse(events)
			r.add("events", events)
			r.fill("watching", data{"Total": total, "Limit": shownEvents, "Unreachable": r.client.Unreachable() != nil})
			events = nil
		}
	}
}
