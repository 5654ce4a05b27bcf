package membership

// Identity holds the member ID, the cluster ID and the initial membership.
type Identity struct {
	MemberID  uint64
	ClusterID uint64
	Members   []Member // by id, this one included
	// Joins means that the cluster is running and sends its log. Otherwise this member writes the entries that add the founders.
	Joins bool
}
