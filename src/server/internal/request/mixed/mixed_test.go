package mixed

import (
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
)

func TestWithAuthenticationOnlyPatchedPeersAreAccepted(t *testing.T) {
	for release, accepted := range map[string]bool{
		"3.4.23": false, "3.4.99": false, "3.5.35": false, "3.5.36": true, "3.6.10": false, "3.6.11": true, "3.7.0": true, quoin: true,
	} {
		t.Run("etcd "+release, func(t *testing.T) {
			w, s := NewWithT(t), newState(t)
			p := newPeers(s, release)
			w.Expect(p.Accepts(1)).To(Equal(accepted))
			s.Auth.Disable()
			w.Expect(p.Accepts(1)).To(BeTrue())
		})
	}
}

func TestEntryIsRejectedOnlyIfThePeersShowThatEtcdDid(t *testing.T) {
	const lax, strict = "3.6.13", "3.6.14"
	for name, c := range map[string]struct {
		releases []string
		proposer uint64
		applied  bool
	}{
		"no peers":                         {applied: true},
		"the last etcd member has left":    {releases: []string{quoin, quoin}, proposer: 1, applied: true},
		"a lax proposer":                   {releases: []string{strict, lax}, proposer: 2, applied: true},
		"a strict proposer":                {releases: []string{strict, lax}, proposer: 1},
		"another proposer, one lax peer":   {releases: []string{strict, lax}, applied: true},
		"another proposer, no lax peer":    {releases: []string{quoin, strict}, proposer: 1},
		"another proposer, a peer of v3.7": {releases: []string{"3.7.5"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, r := newState(t), txn(txn(put("own", 0)))
			s.Alarms.Activate(&pb.AlarmMember{Alarm: pb.AlarmType_NOSPACE})
			r.Header = &pb.RequestHeader{ID: c.proposer << 48, Username: "app", AuthRevision: s.Auth.View().Revision()}
			NewWithT(t).Expect(newPeers(s, c.releases...).Allow(s, r)).To(Equal(c.applied))
		})
	}
}

// Release 0.6.0 does not mark its entries, and rejects this one.
func TestEntryIsRejectedOnceAllPeersHaveRunQuoin(t *testing.T) {
	for name, c := range map[string]struct {
		known, applied bool
	}{
		"all run quoin":         {known: true},
		"one has not responded": {applied: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, r := newState(t), txn(txn(put("own", 0)))
				s.Alarms.Activate(&pb.AlarmMember{Alarm: pb.AlarmType_NOSPACE})
				r.Header = &pb.RequestHeader{Username: "app", AuthRevision: s.Auth.View().Revision()}
				p := newPeers(s, quoin, quoin)
				p.RunsQuoin = func(id uint64) bool { return id == 1 || c.known }
				go p.Run(t.Context())
				time.Sleep(time.Minute)
				NewWithT(t).Expect(p.Allow(s, r)).To(Equal(c.applied))
			})
		})
	}
}
