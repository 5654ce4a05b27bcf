package member

import "quoin.dev/server/internal/repair"

// The types that describe damage and its repair.
type (
	// RepairTracker records damage, repairs and scrubs. The zero value is ready to use.
	RepairTracker = repair.Tracker
	// RepairStatus is a copy of what a RepairTracker knows.
	RepairStatus = repair.Status
	// RepairProgress describes the repair that is in progress.
	RepairProgress = repair.Progress
)
