package grpcproxy

import pb "quoin.dev/api/etcdserverpb"

// ownMethods returns the methods that the proxy implements itself, by service and method. Writes are forwarded unchanged unless
// an option wraps the KV.
func (p *Proxy) ownMethods(kv pb.KVServer, watch pb.WatchServer) map[string]map[string]any {
	ownKV := map[string]any{"Range": kv}
	if p.o.changesKV() {
		for _, method := range []string{"Put", "DeleteRange", "Txn", "Compact", "RangeStream"} {
			ownKV[method] = kv
		}
	}
	own := map[string]map[string]any{
		pb.KV_ServiceDesc.ServiceName:    ownKV,
		pb.Watch_ServiceDesc.ServiceName: {"Watch": watch},
	}
	if p.o.listsProxies() {
		own[pb.Cluster_ServiceDesc.ServiceName] = map[string]any{"MemberList": p.members}
	}
	return own
}
