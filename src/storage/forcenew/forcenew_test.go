package forcenew

import (
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/vfs/vfstest"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
	"quoin.dev/storage/wal"
)

// survivor is member 1 of three. Its log has the committed entries that add them, and then the given changes, uncommitted.
func survivor(t *testing.T, tail ...*raftpb.ConfChange) Survivor {
	var changes []*raftpb.ConfChange
	for id, url := range []string{"http://a:1", "http://b:1", "http://c:1"} {
		changes = append(changes, membership.AddChange(membership.Member{ID: uint64(id + 1), PeerURLs: []string{url}}))
	}
	log := &wal.Contents{HardState: &raftpb.HardState{Term: new(uint64(2)), Commit: new(uint64(3))}}
	for i, change := range append(changes, tail...) {
		data, err := proto.Marshal(change)
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		log.Entries = append(log.Entries, &raftpb.Entry{Index: new(uint64(i + 1)), Term: new(uint64(2)), Type: raftpb.EntryConfChange.Enum(), Data: data})
	}
	return Survivor{ID: 1, Members: membership.New(discard{}, membership.Options{MaxLearners: 1}), Log: log}
}

func TestUncommittedRemovalsAreCommitted(t *testing.T) {
	w := NewWithT(t)
	s := survivor(t, membership.RemoveChange(2), membership.RemoveChange(3))
	p, err := NewPlan(s)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(p.Needless).To(BeFalse(), "the member would still wait for a quorum of three")
	w.Expect(p.Log.HardState.GetCommit()).To(BeEquivalentTo(5))
	s.Log = p.Log
	w.Expect(NewPlan(s)).To(HaveField("Needless", true))
}

func TestMarkerCountsOnlyUntilTheFirstElection(t *testing.T) {
	state := func(term, commit uint64) *raftpb.HardState { return &raftpb.HardState{Term: &term, Commit: &commit} }
	p, err := NewPlan(survivor(t))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	recovered := &wal.Contents{HardState: state(3, 6)}
	for name, c := range map[string]struct {
		log  *wal.Contents
		want bool
	}{
		"the log starts at the snapshot":      {recovered, true},
		"the recovery was interrupted":        {survivor(t).Log, false},
		"the member has elected itself since": {&wal.Contents{HardState: state(4, 6), Entries: []*raftpb.Entry{{Index: new(uint64(7))}}}, false},
		"it has taken a later snapshot":       {&wal.Contents{HardState: state(4, 9)}, false},
		"the log was lost":                    {new(wal.Contents), false},
	} {
		t.Run(name, func(t *testing.T) {
			w, files := NewWithT(t), vfstest.NewMem()
			w.Expect(files.MkdirAll("/member", 0o700)).To(Succeed())
			w.Expect(p.Mark(files, "/member")).To(Succeed())
			w.Expect(Marked(files, "/member", c.log)).To(Equal(c.want))
			w.Expect(Marked(files, "/member", recovered)).To(Equal(c.want), "a stale marker is deleted")
		})
	}
}

func TestMarkerOfAnEarlierReleaseCountsOnlyForItsOwnEntries(t *testing.T) {
	s := survivor(t)
	p, err := NewPlan(s)
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	old, planned := s.Log.Entries, p.Log.Entries
	normal := func(index, term uint64) *raftpb.Entry { return &raftpb.Entry{Index: &index, Term: &term} }
	for name, c := range map[string]struct {
		entries []*raftpb.Entry
		want    bool
	}{
		"the plan was written":                {planned, true},
		"its write was torn":                  {planned[:4], true},
		"it was never written":                {old, false},
		"the old cluster continued":           {append(old[:3:3], normal(4, 2)), false},
		"the member has elected itself since": {append(planned[:5:5], normal(6, 3)), false},
		"the log was lost":                    {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			w, files := NewWithT(t), vfstest.NewMem()
			w.Expect(files.MkdirAll("/member", 0o700)).To(Succeed())
			w.Expect(layout.Recovered.Write(files, "/member", []byte(`{"first":4,"last":5,"term":2}`))).To(Succeed())
			w.Expect(Marked(files, "/member", &wal.Contents{Entries: c.entries})).To(Equal(c.want))
			w.Expect(Marked(files, "/member", p.Log)).To(Equal(c.want), "a stale marker is deleted")
		})
	}
}

func TestPartnerURLs(t *testing.T) {
	type changes = []*raftpb.ConfChange
	remove, learner := membership.RemoveChange, membership.AddChange(membership.Member{ID: 4, PeerURLs: []string{"http://d:1"}, IsLearner: true})
	for name, c := range map[string]struct {
		committed, pending changes
		want               bool
	}{
		"three voters":                {nil, nil, false},
		"two voters":                  {changes{remove(3)}, nil, true},
		"two voters and a learner":    {changes{remove(3), learner}, nil, true},
		"one voter and a learner":     {changes{remove(3), remove(2), learner}, nil, false},
		"the third may remain":        {nil, changes{remove(3)}, false},
		"the learner may be promoted": {changes{remove(3), learner}, changes{membership.PromoteChange(4)}, false},
		"the survivor may be removed": {changes{remove(3)}, changes{remove(1)}, false},
		"the partner may be removed":  {changes{remove(3)}, changes{remove(2)}, true},
	} {
		s := survivor(t, append(c.committed, c.pending...)...)
		*s.Log.HardState.Commit += uint64(len(c.committed))
		if got := s.PartnerURLs(); (got != nil) != c.want || c.want && got[0] != "http://b:1" {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
