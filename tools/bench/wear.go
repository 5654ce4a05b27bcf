package main

import "time"

// packetOverheadBytes is the IPv4 and TCP headers of a packet and of its acknowledgement.
const packetOverheadBytes = 2 * 52

// wear is the sum of the counters of some members' disks and peer links.
type wear struct {
	members              []*member
	at                   time.Time
	diskBytes, flushes   int64
	peerBytes, peerReads int64
}

func readWear(members []*member) (wear, error) {
	w := wear{members: members, at: time.Now()}
	for _, m := range members {
		if m.disk != nil {
			bytes, flushes, err := m.disk.Written()
			if err != nil {
				return w, err
			}
			w.diskBytes, w.flushes = w.diskBytes+bytes, w.flushes+flushes
		}
		if m.peerLink != nil {
			w.peerBytes, w.peerReads = w.peerBytes+m.peerLink.Bytes.Load(), w.peerReads+m.peerLink.Reads.Load()
		}
	}
	return w, nil
}

// addSince adds to v what the members have written and sent since w, while they served some requests or none.
func (w wear) addSince(v values, requests int64) error {
	now, err := readWear(w.members)
	if err != nil || len(w.members) == 0 {
		return err
	}
	elapsed, members := now.at.Sub(w.at), float64(len(w.members))
	if w.members[0].disk != nil {
		kB := float64(now.diskBytes-w.diskBytes) / 1e3 / members
		v[metricDiskMinute] = kB / elapsed.Minutes()
		if requests > 0 {
			v[metricDiskEach], v[metricFlushesEach] = kB/float64(requests), float64(now.flushes-w.flushes)/members/float64(requests)
		}
	}
	if w.members[0].peerLink != nil && members > 1 {
		daily := func(bytes int64) float64 { return float64(bytes) / 1e9 * 24 / elapsed.Hours() }
		v[metricPeerPayload] = daily(now.peerBytes - w.peerBytes)
		v[metricPeerTraffic] = v[metricPeerPayload] + daily((now.peerReads-w.peerReads)*packetOverheadBytes)
	}
	return nil
}
