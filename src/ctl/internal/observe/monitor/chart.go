package monitor

import "time"

// Window is how far back the charts go.
const Window = 5 * time.Minute

// Chart shows up to three series for the whole cluster. Unit is "/s" or "ms".
type Chart struct {
	Title, Unit string
	Series      []Series
}

// Series is one line of a chart, oldest point first. All series of a state have points at the same times.
type Series struct {
	Name   string
	Points []Point
}

// Point covers the time since the previous point. Value is NaN if there is no data.
type Point struct {
	Time  time.Time
	Value float64
}

// row holds the values of all series at one time, in the order of the charts.
type row struct {
	time   time.Time
	values []float64
}

// history holds the rows, oldest first.
type history []row

func (h history) recent(now time.Time) history {
	for len(h) > 0 && now.Sub(h[0].time) > Window {
		h = h[1:]
	}
	return h
}

func (h history) add(now time.Time, rates counters) history {
	return append(h.recent(now), row{now, []float64{
		rates.value(reads), rates.value(writes), rates.value(failed),
		rates.quantileMS(requestBuckets, 0.5), rates.quantileMS(requestBuckets, 0.99),
		rates.quantileMS(fsyncBuckets, 0.99), rates.quantileMS(commitBuckets, 0.99),
		rates.value(watchEvents),
	}})
}

func (h history) charts() []Chart {
	return []Chart{
		{"Requests", "/s", []Series{h.series(0, "reads"), h.series(1, "writes"), h.series(2, "failed")}},
		{"Request latency", "ms", []Series{h.series(3, "p50"), h.series(4, "p99")}},
		{"Disk latency, p99", "ms", []Series{h.series(5, "WAL fsync"), h.series(6, "backend commit")}},
		{"Watch events", "/s", []Series{h.series(7, "events")}},
	}
}

func (h history) series(column int, name string) Series {
	points := make([]Point, len(h))
	for i, r := range h {
		points[i] = Point{r.time, r.values[column]}
	}
	return Series{name, points}
}
