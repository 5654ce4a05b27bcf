package metrics

import (
	"quoin.dev/server/internal/consensus/peer"
	"quoin.dev/server/member"
	"quoin.dev/storage/state/membership"
)

var (
	networkFamilies catalog

	knownPeers = networkFamilies.gauge("etcd_network_known_peers", "1 for each member of the cluster, including this one.", "Local", "Remote")
	activePeer = networkFamilies.gauge("etcd_network_active_peers", "1 if the peer has an open stream to this member, otherwise 0.", "Local", "Remote")
	lostPeer   = networkFamilies.counter("etcd_network_disconnected_peers_total", "Total number of times that a peer disconnected.", "Local", "Remote")

	peerSent         = networkFamilies.counter("etcd_network_peer_sent_bytes_total", "Total bytes sent to a peer, including snapshots.", "To")
	peerReceived     = networkFamilies.counter("etcd_network_peer_received_bytes_total", "Total bytes received from a peer, including snapshots.", "From")
	peerSendFailed   = networkFamilies.counter("etcd_network_peer_sent_failures_total", "Total number of messages that could not be sent to a peer.", "To")
	peerReceiveFails = networkFamilies.counter("etcd_network_peer_received_failures_total", "Total number of messages from a peer that were dropped or malformed.", "From")
	peerRoundTrip    = networkFamilies.histogram("etcd_network_peer_round_trip_time_seconds", "Round-trip time of probes to a peer.", "To")

	snapshotsSent     = transferFamilies("send", "sent to a peer", "To")
	snapshotsReceived = transferFamilies("receive", "received from a peer", "From")
)

// transfers are the metric families for snapshot transfers in one direction.
type transfers struct{ done, failed, underWay, took *family }

func transferFamilies(way, what, label string) transfers {
	name := "etcd_network_snapshot_" + way + "_"
	return transfers{
		done:     networkFamilies.counter(name+"success", "Total number of snapshots "+what+".", label),
		failed:   networkFamilies.counter(name+"failures", "Total number of snapshots that could not be "+what+".", label),
		underWay: networkFamilies.gauge(name+"inflights_total", "Number of snapshots currently being "+what+".", label),
		took:     networkFamilies.histogram(name+"total_duration_seconds", "Transfer time of snapshots "+what+".", label),
	}
}

// network emits the metrics of each peer that has had any traffic.
func (o emitter) network(id uint64, m *member.Meter) {
	local := membership.FormatID(id)
	m.Peers.Each(func(id uint64, l *peer.Link) {
		remote := membership.FormatID(id)
		o.boolean(activePeer, l.Up.Load(), local, remote)
		o.count(lostPeer, l.Losses.Load(), local, remote)
		o.count(peerSent, l.SentBytes.Load(), remote)
		o.count(peerReceived, l.ReceivedBytes.Load(), remote)
		o.count(peerSendFailed, l.SendFailures.Load(), remote)
		o.count(peerReceiveFails, l.ReceiveFailures.Load(), remote)
		o.histogram(peerRoundTrip, l.RoundTrip, remote)
		o.transfers(snapshotsSent, &l.SnapshotsSent, remote)
		o.transfers(snapshotsReceived, &l.SnapshotsTaken, remote)
	})
}

func (o emitter) transfers(f transfers, t *peer.Transfers, remote string) {
	o.count(f.done, t.Done.Load(), remote)
	o.count(f.failed, t.Failed.Load(), remote)
	o.put(f.underWay, float64(t.UnderWay.Load()), remote)
	o.histogram(f.took, t.Took, remote)
}
