package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quoin.dev/quoin/tools/bench/load"
)

// delayScenes measure clients that send at a moderate, fixed rate.
func delayScenes() []scene {
	const pods, podBytes = 5000, 10_000
	fill := fillRow("", "", pods, 32, podBytes)
	pages := loadRow("relist", "32 clients read pages of 500 values of 10 KB, while one puts 50 small values a second", 32,
		load.Request{Kind: load.Range, Keys: pods, KeyBytes: 32, ValueBytes: podBytes, Limit: 500})
	puts := loadRow("relist-puts", "the puts of relist; CPU includes the pages", 1,
		load.Request{Kind: load.Put, Keys: 100, KeyBytes: 32, ValueBytes: 256, Other: true})
	puts.interval = 20 * time.Millisecond
	pages.background, puts.background = new(puts), new(pages)

	scenes := []scene{{name: "relist", fill: &fill, rows: []row{pages, puts}}}
	for _, watchers := range []int{1, 100, 1000} {
		streams := min(watchers, 10)
		r := watchRow(fmt.Sprint("watch-delay-", watchers), fmt.Sprintf("from the start of a put to its event; 100 puts a second, watchers: %d", watchers),
			1, load.Request{Kind: load.Put, Keys: 1, KeyBytes: 32, ValueBytes: 32, Timed: true},
			load.Watch{Watchers: watchers, Streams: streams, Conns: streams, Shape: load.OneKey})
		r.interval = 10 * time.Millisecond
		scenes = append(scenes, scene{name: r.name, rows: []row{r}})
	}
	flood := watchRow("watch-flood", "from the start of a put to its event; 10 clients send 30 puts a second each, watchers: 1000",
		10, load.Request{Kind: load.Put, Keys: 1, KeyBytes: 32, ValueBytes: 32, Timed: true},
		load.Watch{Watchers: 1000, Streams: 10, Conns: 10, Shape: load.OneKey})
	flood.interval = time.Second / 30
	return append(scenes, scene{name: flood.name, extra: true, rows: []row{flood}})
}

// withBackground measures a row while its background load runs in another process, for the same time.
func (r *runner) withBackground(ctx context.Context, m *member, row *row, round int) (values, error) {
	o, other := *r.options, *r
	o.cpuProfile, other.options, other.progress = "", &o, new(progress)
	ended := make(chan error, 1)
	go func() {
		_, err := other.load(ctx, m, row.background, round)
		ended <- err
	}()
	v, err := r.load(ctx, m, row, round)
	return v, errors.Join(err, <-ended)
}
