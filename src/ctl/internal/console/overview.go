package console

import (
	"time"

	"quoin.dev/ctl/internal/observe/monitor"
)

func (r *request) banner() error {
	r.show("banner", data{"Endpoints": r.Cluster.Endpoints, "User": r.Cluster.Username})
	return nil
}

// follow passes each state of the cluster to fn, until the user leaves.
func (r *request) follow(fn func(monitor.State)) error {
	for after := (time.Time{}); ; {
		s, err := r.monitor.Next(r.ctx, after)
		if err != nil {
			return err
		}
		fn(s)
		after = s.Time
	}
}

func (r *request) overview() error {
	r.show("overview", nil)
	return r.follow(func(s monitor.State) {
		var plots []plot
		for _, c := range s.Charts {
			plots = append(plots, newPlot(c, s.Time))
		}
		r.fill("verdict", s)
		r.fill("members", s)
		r.fill("charts", data{"Plots": plots, "NoMetrics": s.NoMetrics})
	})
}

func (r *request) cluster() error {
	r.show("cluster", nil)
	return r.follow(func(s monitor.State) { r.fill("maintenance", s) })
}
