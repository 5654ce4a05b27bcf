package console

import (
	"slices"
	"time"

	"quoin.dev/ctl/internal/observe/monitor"
	"quoin.dev/ctl/internal/observe/top"
	"quoin.dev/pkg/sleep"
)

const (
	topInterval = 2 * time.Second
	// The rows of each table in the overview, and of a single table.
	topOverviewRows = 8
	topSectionRows  = 50
)

// top shows the heaviest clients and keys. It keeps trying while the cluster is unreachable.
func (r *request) top() error {
	var windows []string
	for _, w := range top.Windows {
		windows = append(windows, top.WindowName(w))
	}
	section, order := choose(top.Sections, r.param("section")), choose(top.Orders, r.param("sort"))
	window := choose(windows, r.param("window"))
	r.show("top", data{"Sections": top.Sections, "Orders": top.Orders, "Windows": windows, "Section": section, "Order": order, "Window": window})

	cfg := r.Cluster
	cfg.Context = r.ctx
	usage := monitor.NewUsage(cfg, r.Timeout)
	defer usage.Close()
	rows := topSectionRows
	if section == top.Overview {
		rows = topOverviewRows
	}
	for first := true; ; first = false {
		sample, err := usage.Sample(monitor.Query{Window: top.Windows[slices.Index(windows, window)], Space: section.ShowsSpace()})
		switch {
		case err != nil && first:
			r.fill("load", nil)
			return err
		case err != nil:
			r.fill("load", data{"Error": explain(err)})
		default:
			report := top.NewReport(sample, order, rows)
			r.fill("load", data{"Report": report, "Tables": report.Tables(section)})
		}
		if sleep.For(r.ctx, topInterval) != nil {
			return nil
		}
	}
}

// choose returns the option with a name, or else the first.
func choose[T ~string](options []T, name string) T {
	return options[max(slices.Index(options, T(name)), 0)]
}
