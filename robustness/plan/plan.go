// Package plan describes which faults are injected, and when. A scenario derives a plan from a seed, a run saves it, and a replay
// repeats it.
package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/input"
)

// FileName is the name of the plan file in a run directory.
const FileName = "plan.json"

// Plan describes a run in advance.
type Plan struct {
	Scenario string
	// Seed determines the faults and the clients' requests.
	Seed uint64
	// Schedule selects another order of events for the same seed. Only the simulator uses it.
	Schedule uint64 `json:",omitempty"`
	// Duration is the length of the workload. Faults are injected and healed within it.
	Duration Duration
	// OneJournal makes any sync on a fault-injecting disk persist all directory entries, as ext4 does. Otherwise an entry is durable only
	// after a sync of its directory, which is all that POSIX guarantees.
	OneJournal bool   `json:",omitempty"`
	Steps      []Step // ordered by time
}

// Step is one fault.
type Step struct {
	// At is when the fault is injected, relative to the start of the workload. For is how long it lasts, or 0 for an instantaneous fault.
	At, For Duration
	// Fault is the name of the fault kind.
	Fault string
	// Victims selects the target members, either by name (m0) or by their role at the time of injection: leader, follower, minority (fewer
	// than half, including the leader if possible), majority or all. A follower is a voting member other than the leader, chosen by the
	// seed.
	Victims string `json:"Targets,omitempty"`
	// Amount is the intensity: milliseconds of delay, percent of packet loss, or bytes per second of a slow link. 0 selects the default.
	Amount int `json:",omitempty"`
}

// String describes the step in one line, such as "kill leader for 2s".
func (s Step) String() string {
	text := s.Fault
	if s.Victims != "" {
		text += " " + s.Victims
	}
	if s.Amount != 0 {
		text += fmt.Sprintf(" (%d)", s.Amount)
	}
	if s.For > 0 {
		text += fmt.Sprintf(" for %s", s.For)
	}
	return text
}

// Duration is a time.Duration that is human-readable in JSON.
type Duration time.Duration

// String formats d like a time.Duration, rounded to milliseconds.
func (d Duration) String() string { return time.Duration(d).Round(time.Millisecond).String() }

// MarshalText encodes d in the format of time.Duration.String.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText decodes d with time.ParseDuration.
func (d *Duration) UnmarshalText(text []byte) error {
	value, err := time.ParseDuration(string(text))
	*d = Duration(value)
	return err
}

// Sort orders the steps by time.
func (p *Plan) Sort() {
	slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
}

// End returns when the last fault is healed.
func (p *Plan) End() time.Duration {
	var end time.Duration
	for _, s := range p.Steps {
		end = max(end, time.Duration(s.At+s.For))
	}
	return end
}

// Only returns a copy of the plan that has only the steps with the given indexes.
func (p *Plan) Only(indexes []int) *Plan {
	subset := *p
	subset.Steps = nil
	for _, i := range indexes {
		subset.Steps = append(subset.Steps, p.Steps[i])
	}
	return &subset
}

// String returns a heading, followed by one line for each step.
func (p *Plan) String() string {
	head := fmt.Sprintf("%s, seed %d, workload for %s, %d faults", p.Scenario, p.Seed, p.Duration, len(p.Steps))
	if p.OneJournal {
		head += ", disks with one journal"
	}
	lines := []string{head}
	for _, s := range p.Steps {
		lines = append(lines, fmt.Sprintf("  at %s: %s", s.At, s))
	}
	return strings.Join(lines, "\n")
}

// Write saves the plan in a run directory.
func (p *Plan) Write(dir string) error {
	data, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return fmt.Errorf("plan: %w", err)
	}
	return os.WriteFile(filepath.Join(dir, FileName), append(data, '\n'), 0o644)
}

var planLimit = input.Limit{What: "a plan", Bytes: 64 << 20}

// Read loads a plan from a file or a run directory.
func Read(path string) (*Plan, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, FileName)
	}
	data, err := planLimit.ReadText(path)
	if err != nil {
		return nil, err
	}
	p := new(Plan)
	if err := json.Unmarshal(data, p); err != nil {
		return nil, fmt.Errorf("plan: %s: %w", path, err)
	}
	return p, nil
}
