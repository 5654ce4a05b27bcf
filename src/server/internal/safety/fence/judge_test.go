package fence

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"quoin.dev/server/internal/base/transcript"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// TestVerdicts asks the question that each file in testdata is named after. A line of input describes one of:
//
//	self   this member, with ID 1
//	peer   the sender, with ID 2
//	last   the sender's previous report
//	third  another peer, with ID 3
//
// Its words change these defaults:
//
//	log=1,2,2      the term of each entry; all are committed, and log=1 is blank; 0 is a term that is no longer listed
//	dir=A:a        the directory's ID and one letter for each run; a final ! means that the last run has served
//	saw=           the other member's directory, as this one has recorded it; saw-lost marks that record as lost
//	voters=1,2,3   the member list; a final ? marks a member that has never served
//	term=0 number=0 acked=0
//
// The flags are leads, lost, conflict, split, restored, adopted (etcd wrote the data), etcd (it runs etcd) and excluded.
func TestVerdicts(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	transcript.Run(t, "testdata", func(t *testing.T, input string) string {
		sides := map[string]*side{}
		for line := range strings.Lines(input) {
			words := strings.Fields(line)
			sides[words[0]] = parseSide(t, words[0], words[1:])
		}
		before, _ := json.Marshal(sides)
		v, why := ask(t, filepath.Base(t.Name()), sides)
		if after, _ := json.Marshal(sides); string(after) != string(before) {
			t.Errorf("the verdict %s has changed its evidence", v)
		}
		if !strings.Contains(string(readme), "| `"+string(v)+"` |") {
			t.Errorf("README.md has no row for the verdict %s", v)
		}
		if why != nil {
			return fmt.Sprintf("%s: %v", v, why)
		}
		return string(v)
	})
}

func ask(t *testing.T, question string, sides map[string]*side) (verdict, error) {
	self, peer := sides["self"], sides["peer"]
	e := evidence{own: &self.State, term: self.Term, members: self.Members, peer: &peer.report}
	var last *report
	if s := sides["last"]; s != nil {
		last = &s.report
	}
	switch question {
	case "order":
		return judgeOrder(last, e.peer), nil
	case "history":
		return judgeHistory(e)
	case "split":
		return judgeSplit(e)
	case "conflict":
		witnesses := []witness{{e.peer, peer.excluded}}
		if s := sides["third"]; s != nil {
			witnesses = append(witnesses, witness{&s.report, s.excluded})
		}
		return judgeConflict(e.own, e.members, witnesses), nil
	case "self":
		return judgeSelf(e)
	case "record":
		return judgeRecord(e), nil
	case "peer":
		return judgePeer(e)
	case "admission":
		return judgeAdmission(e), nil
	case "roster":
		roster := rosterEvidence{own: e.own, peerID: peer.MemberID, members: peer.Members, last: last, excluded: peer.excluded}
		if !peer.etcd {
			roster.process = peer.Directory.Process()
		}
		return judgeRoster(roster)
	}
	t.Fatalf("unknown question %q", question)
	return "", nil
}

// A side is one line of a transcript.
type side struct {
	report
	etcd, excluded bool
}

func parseSide(t *testing.T, role string, words []string) *side {
	s := new(side)
	s.MemberID = map[string]uint64{"self": 1, "peer": 2, "last": 2, "third": 3}[role]
	s.Tracked, s.History.Origin = true, lineage.Empty
	for _, word := range append([]string{"log=1,2,2", "dir=A:a", "voters=1,2,3"}, words...) {
		s.set(t, word)
	}
	if err := s.Validate(); err != nil {
		t.Fatalf("%s: %v", role, err)
	}
	return s
}

func (s *side) set(t *testing.T, word string) {
	other := uint64(1)
	if s.MemberID == 1 {
		other = 2
	}
	switch key, value, _ := strings.Cut(word, "="); key {
	case "log":
		s.History.Spans = parseLog(t, value)
		s.History.Commit = s.History.Last()
	case "dir":
		s.Directory = parseDirectory(value)
	case "saw", "saw-lost":
		d := parseDirectory(value)
		d.Lost = key == "saw-lost"
		s.Peers = map[uint64]lineage.Directory{other: d}
	case "voters":
		s.Members = parseVoters(t, value)
	case "term":
		s.Term = parseNumber(t, value)
	case "number":
		s.Number = parseNumber(t, value)
	case "acked":
		s.Acked = map[uint64]uint64{other: parseNumber(t, value)}
	case "leads":
		s.Leads = true
	case "lost":
		s.Directory.Lost, s.Rejoining = true, true
	case "conflict", "split":
		s.Conflict, s.Split = "a conflict", key == "split"
	case "restored":
		s.Restored, s.History.Origin = true, lineage.Origin{Revision: 7, Hash: 1}
	case "adopted":
		s.Tracked, s.History.Origin = false, lineage.Origin{}
	case "etcd":
		s.etcd = true
	case "excluded":
		s.excluded = true
	default:
		t.Fatalf("unknown word %q", word)
	}
}

func parseLog(t *testing.T, text string) (spans []lineage.Span) {
	for i, word := range strings.Split(text, ",") {
		term, index := parseNumber(t, word), uint64(i+1)
		if n := len(spans); n > 0 && spans[n-1].Term == term {
			spans[n-1].Last = index
		} else if term != 0 {
			spans = append(spans, lineage.Span{Term: term, First: index, Last: index})
		}
	}
	return spans
}

func parseDirectory(text string) lineage.Directory {
	runs, served := strings.CutSuffix(text[2:], "!")
	d := lineage.Directory{ID: uint64(text[0])}
	for i, id := range runs {
		d.Runs = append(d.Runs, lineage.Run{Number: uint64(i + 1), ID: uint64(id)})
	}
	if served {
		return d.Serving()
	}
	return d
}

func parseVoters(t *testing.T, text string) (voters []membership.Member) {
	for word := range strings.SplitSeq(text, ",") {
		id, unstarted := strings.CutSuffix(word, "?")
		m := membership.Member{ID: parseNumber(t, id), PeerURLs: []string{"http://peer"}}
		if !unstarted {
			m.ClientURLs = []string{"http://client"}
		}
		voters = append(voters, m)
	}
	return voters
}

func parseNumber(t *testing.T, text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
