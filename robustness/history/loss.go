package history

import "time"

// Loss is what the lab observed around a fault that emptied data directories or replaced them with older data.
type Loss struct {
	// At is when the last target member went down.
	At time.Duration
	// Undetectable means that a quorum started in which no member could know of the loss, or that the operator restored a quorum. Such a
	// cluster may serve without acknowledged writes. The workload is paused until the operator has repaired the cluster.
	Undetectable bool `json:",omitempty"`
	// FromBackup means that the operator restored all members from a snapshot, so no WAL has the writes from before the loss.
	FromBackup bool `json:",omitempty"`
	// Surveys are series of linearizable reads from all running members. The lab changes no data directory during a survey.
	Surveys [][]Reading
	// Copies describe the members that were left with the only copy of some acknowledged writes.
	Copies []Copy `json:",omitempty"`
	// Advice holds the errors in the status of each member that needed an operator, as they were before the operator acted.
	Advice map[string][]string `json:",omitempty"`
}

// Reading is one read of all keys from one member.
type Reading struct {
	Member       string
	Call, Return time.Duration
	// Revision is the revision that was read, and Digest a checksum of the keys, values and revisions in the response.
	Revision int64
	Digest   uint32
	// Error is why the member did not serve the read.
	Error string `json:",omitempty"`
}

// Copy is the data of one intact member.
type Copy struct {
	// Before was read before the loss. After reads the same revision once the member has contacted its peers and serves again.
	Before, After Reading
}
