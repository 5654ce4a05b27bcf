package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
)

// clientScenes is what the Go clients cost the program that uses them. Both talk to the first server of the comparison: its column is that
// of quoin's client, the other one that of etcd's.
func clientScenes() []scene {
	of := func(work, help string) row {
		return row{name: "client-" + work, kind: kindClient, work: work, help: help + "; 16 goroutines share a client of quoin, or of etcd, on the same server"}
	}
	return []scene{{name: "client", clients: true, rows: []row{
		of("put", "what a put of 256 B costs the caller"), of("get", "what a linearizable get costs the caller"), of("watch", "what an event costs the watcher"),
	}}}
}

// client runs the program that has both clients.
func (r *runner) client(ctx context.Context, m *member, row *row) (values, error) {
	program, err := installPinned(ctx, r.dir, "clientcost", "./clientcost")
	if err != nil {
		return nil, err
	}
	which := "quoin"
	if m.name != r.contenders[0].Name {
		which = "etcd"
	}
	out, err := exec.CommandContext(ctx, program, "-endpoint=http://"+m.address, "-client="+which, "-duration="+r.options.duration.String(), row.work).Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", program, err)
	}
	var cost struct {
		OpsPS  float64 `json:"ops_per_s"`
		CPU    float64 `json:"cpu_us"`
		Allocs float64 `json:"allocs"`
	}
	if err := json.Unmarshal(out, &cost); err != nil {
		return nil, fmt.Errorf("%s printed %q: %w", program, out, err)
	}
	return values{metricOps: cost.OpsPS, metricCaller: cost.CPU, metricAllocs: cost.Allocs}, nil
}
