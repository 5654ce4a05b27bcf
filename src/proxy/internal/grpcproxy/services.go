package grpcproxy

import pb "quoin.dev/api/etcdserverpb"

// ownMethods returns the methods that the proxy implements itself, by service and method. Writes are forwarded unchanged unless
// an option wraps the KV.
func (p *Proxy) ownMethods(kv pb.KVClient, watch pb.WatchServer) map[string]map[string]any {
	own := map[string]map[string]any{
		pb.KV_ServiceDesc.ServiceName:    {},
		pb.Watch_ServiceDesc.ServiceName: {"Watch": watch},
	}
	if p.o.changesKV() {
		for _, method := range []string{"Put", "DeleteRange", "Txn", "Compact", "RangeStream"} {
			own[pb.KV_ServiceDesc.ServiceName][method] = kvServer{cluster: kv}
		}
	}
	if p.o.listsProxies() {
		own[pb.Cluster_ServiceDesc.ServiceName] = map[string]any{"MemberList": p.members}
	}
	return own
}
