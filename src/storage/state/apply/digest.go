package apply

// Digest holds checksums of what the hash of the keys leaves out, at one raft index.
type Digest struct {
	Auth    uint64 `json:"auth"`
	Leases  uint64 `json:"leases"`
	Members uint64 `json:"members"`
	Alarms  uint64 `json:"alarms"`
	// Advisory covers what etcd may leave different on healthy members. A difference is only logged.
	Advisory uint64 `json:"advisory"`
}
