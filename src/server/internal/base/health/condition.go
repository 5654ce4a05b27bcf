package health

// Action is something that a healthy member does. Values combine as a set.
type Action uint8

// The actions that a condition can deny.
const (
	// Ready is passing the readiness probes.
	Ready Action = 1 << iota
	// Accept is accepting client requests other than status and maintenance.
	Accept
	// ServeKeys is returning keys, events and leases.
	ServeKeys
	// Vote is granting votes and campaigning.
	Vote
	// Lead is staying the leader while another member can lead.
	Lead
	// SendToPeer is sending the database as a raft snapshot or for a repair.
	SendToPeer
	// SendToClient is sending the database as a backup.
	SendToClient
)

// Condition is a finding about this member. If several deny an action, the first one is given as the reason.
type Condition int

// The conditions. docs/incidents.md says what to do in each, and ../README.md what ends it.
const (
	Damaged Condition = iota
	Contradicted
	Diverged
	Rejoining
	Resuming
	Differs
	Disputed
	Bootstrapping
	OtherCluster
	PeerScheme
	DiskStalled
	DiskHung
	Stopped

	// Conditions is the number of conditions.
	Conditions
)

// table is the only place that says what a member may do. Codes appear in metrics and status reports, so they must not change.
var table = [Conditions]struct {
	code, finding string
	allows        Action
}{
	Damaged:       {"damaged", "a file is damaged", Vote},
	Contradicted:  {"diverged", "the cluster has another history", SendToClient},
	Diverged:      {"diverged", "too few peers share its history", Vote | Lead | SendToClient},
	Rejoining:     {"rejoining", "it lost data", SendToPeer},
	Resuming:      {"rejoining", "a majority was rolled back", Vote},
	Differs:       {"differs", "a majority has another hash", Accept | Vote},
	Disputed:      {"unconfirmed", "a peer has another hash", Vote | Lead},
	Bootstrapping: {"other_cluster", "it is new, and peers run another cluster", ^(Ready | Accept | ServeKeys)},
	OtherCluster:  {"other_cluster", "peers run another cluster", ^Ready},
	PeerScheme:    {"peer_scheme", "its peer URLs have the wrong scheme", ^Ready},
	DiskStalled:   {"disk_stalled", "its disk is far slower than its peers'", ^(Ready | Lead)},
	DiskHung:      {"disk_stalled", "a write has outlasted the request timeout", ^Ready},
	Stopped:       {"stopped", "it is shutting down", ^Ready},
}

// Allows reports whether a member in this condition may take an action.
func (c Condition) Allows(a Action) bool { return table[c].allows&a == a }

// Code returns the name of the condition for programs. Conditions with the same remedy share one.
func (c Condition) Code() string { return table[c].code }

func (c Condition) String() string { return table[c].finding }
