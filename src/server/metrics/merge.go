package metrics

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// merge adds the families of additional, which may be nil, unless own has their name. prometheus.Gatherers would fail the scrape
// instead, since both usually export the Go runtime's metrics.
func merge(own, additional prometheus.Gatherer) prometheus.Gatherer {
	if additional == nil {
		return own
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := own.Gather()
		taken := map[string]bool{}
		for _, f := range families {
			taken[f.GetName()] = true
		}
		more, moreErr := additional.Gather()
		for _, f := range more {
			if !taken[f.GetName()] {
				families = append(families, f)
			}
		}
		return families, errors.Join(err, moreErr)
	})
}
