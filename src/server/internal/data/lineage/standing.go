package lineage

// Standing is what comparisons with its peers have shown about a member's data. It is stored, because a restart is no evidence.
// The zero value means that nothing speaks against the data.
type Standing struct {
	// InDoubt means that a peer had another hash, and no majority has confirmed this member's since.
	InDoubt bool `json:"tied,omitempty"`
	// Contested means that the member rejected an entry that etcd may have acknowledged, and not every voter has agreed since.
	// Only releases up to 0.6.0 reject such entries.
	Contested bool `json:"contested,omitempty"`
	// Lacking means that a voter then had other keys. No majority can undo that.
	Lacking bool `json:"lacking,omitempty"`
	// Outvoted means that a majority of the voters agreed on other data.
	Outvoted bool `json:"outvoted,omitempty"`
	// Dissenting means the same. Only release 0.5.0 stores and reports it.
	Dissenting bool `json:"dissenting,omitempty"`
}

// Abstains reports whether the data is known to differ, so that the member serves no keys and takes part in no comparison.
func (s Standing) Abstains() bool { return s.Lacking || s.Outvoted || s.Dissenting }
