package history

import "time"

// Command is the application that `quoin-lab exec` ran in place of a workload. The first verdict of its record is about its exit code.
type Command struct {
	Args []string
	// Flags are those of `quoin-lab exec` that repeat the run.
	Flags    []string
	Timeline []Line // ordered by time
}

// SourceLab marks the lab's own lines in a timeline.
const SourceLab = "lab"

// Line is a note of the lab, or a line of the command's output.
type Line struct {
	At time.Duration
	// Source is SourceLab, stdout or stderr.
	Source, Text string
}
