package metrics

import (
	"cmp"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"quoin.dev/pkg/meter"
)

// family is one metric with all its labels.
type family struct {
	name   string
	labels []string
	desc   *prometheus.Desc
	kind   prometheus.ValueType
}

// catalog lists the metric families of one collector, for its Describe method.
type catalog []*family

func (c *catalog) add(kind prometheus.ValueType, name, help string, labels []string) *family {
	f := &family{name, labels, prometheus.NewDesc(name, help, labels, nil), kind}
	*c = append(*c, f)
	return f
}

func (c *catalog) gauge(name, help string, labels ...string) *family {
	return c.add(prometheus.GaugeValue, name, help, labels)
}

func (c *catalog) counter(name, help string, labels ...string) *family {
	return c.add(prometheus.CounterValue, name, help, labels)
}

// histogram has no value type of its own.
func (c *catalog) histogram(name, help string, labels ...string) *family {
	return c.add(prometheus.UntypedValue, name, help, labels)
}

func (c *catalog) describe(ch chan<- *prometheus.Desc) {
	for _, f := range *c {
		ch <- f.desc
	}
}

// emitter is the channel to which a collector sends its metrics.
type emitter chan<- prometheus.Metric

func (o emitter) put(f *family, value float64, labels ...string) {
	o <- prometheus.MustNewConstMetric(f.desc, f.kind, value, labels...)
}

func (o emitter) count(f *family, n uint64, labels ...string) { o.put(f, float64(n), labels...) }

func (o emitter) boolean(f *family, is bool, labels ...string) {
	value := 0.0
	if is {
		value = 1
	}
	o.put(f, value, labels...)
}

func (o emitter) histogram(f *family, h *meter.Histogram, labels ...string) {
	o.snapshot(f, h.Snapshot(), labels...)
}

func (o emitter) snapshot(f *family, s meter.Snapshot, labels ...string) {
	o <- prometheus.MustNewConstHistogram(f.desc, s.Count, s.Sum, s.Cumulative, labels...)
}

// liveCounter is a counter whose label pairs are built once, not on every scrape. There are hundreds, and most stay at zero.
type liveCounter struct {
	desc   *prometheus.Desc
	labels []*dto.LabelPair
	from   *meter.Counter
}

// newLiveCounter takes labels as alternating names and values.
func newLiveCounter(f *family, from *meter.Counter, labels ...string) *liveCounter {
	l := &liveCounter{desc: f.desc, from: from}
	for i := 0; i < len(labels); i += 2 {
		l.labels = append(l.labels, &dto.LabelPair{Name: &labels[i], Value: &labels[i+1]})
	}
	slices.SortFunc(l.labels, func(a, b *dto.LabelPair) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return l
}

// Desc implements prometheus.Metric.
func (l *liveCounter) Desc() *prometheus.Desc { return l.desc }

// Write implements prometheus.Metric.
func (l *liveCounter) Write(m *dto.Metric) error {
	m.Label = l.labels
	m.Counter = &dto.Counter{Value: new(float64(l.from.Load()))}
	return nil
}
