package probe

import (
	"context"
	"strconv"
	"sync"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// shouldNotLead is the metric in which a quoin member names the voters that would hand over leadership.
const shouldNotLead = "quoin_member_should_not_lead"

// handoverWait bounds how long a diagnosis waits for that metric, which it can do without.
const handoverWait = time.Second

// HandoverReasons returns the voters that would hand over leadership, by ID, as the member at endpoint sees them. The result is empty
// if its metrics cannot be read.
func HandoverReasons(ctx context.Context, cfg client.Config, endpoint string) map[uint64]diagnosis.HandoverReason {
	samples, _ := FetchMetrics(ctx, cfg, endpoint, shouldNotLead)
	reasons := map[uint64]diagnosis.HandoverReason{}
	for _, s := range samples {
		id, err := strconv.ParseUint(s.Labels["member"], 16, 64)
		reason := diagnosis.HandoverReason(s.Labels["reason"])
		known := reason == diagnosis.Late || reason == diagnosis.BrokenLink
		if err == nil && known && s.Value > 0 {
			reasons[id] = reason
		}
	}
	return reasons
}

// probeHandovers sets ShouldNotLead of the members. One member's word is enough: it judges from the reports of all that it can reach,
// and the others may lack a report. Late takes precedence, since a broken link has a finding in any case.
func (p *Prober) probeHandovers(f *diagnosis.Facts) {
	ctx, cancel := context.WithTimeout(p.cfg.Context, min(p.timeout, handoverWait))
	defer cancel()
	views := make([]map[uint64]diagnosis.HandoverReason, len(f.Members))
	var fetching sync.WaitGroup
	for i, m := range f.Members {
		if m.Software.Implementation == "quoin" {
			fetching.Go(func() { views[i] = HandoverReasons(ctx, p.cfg, m.Endpoint) })
		}
	}
	fetching.Wait()
	for i := range f.Members {
		m := &f.Members[i]
		for _, view := range views {
			if reason := view[m.Listed.GetID()]; reason != "" && m.ShouldNotLead != diagnosis.Late {
				m.ShouldNotLead = reason
			}
		}
	}
}
