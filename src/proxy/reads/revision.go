package reads

import pb "quoin.dev/api/etcdserverpb"

// Saw records the revision of a response that bypassed the KV, such as that of a write. From then on, copies serve no older
// revision.
func (s *KV) Saw(revision int64) { s.recordRevision(&pb.ResponseHeader{Revision: revision}) }
