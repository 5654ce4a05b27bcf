package recovery

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
	"quoin.dev/storage/state/membership"
	"quoin.dev/utl/internal/offline"
)

// Report describes a recovery. It is the JSON output.
type Report struct {
	ClusterID string `json:"clusterID"`
	// Survivors has the best one first.
	Survivors []Survivor `json:"survivors"`
	// Removes lists the other members. It is empty if the best survivor is on another machine.
	Removes []Member `json:"removes"`
	// Quorum means that the survivors are a majority of the voting members.
	Quorum bool `json:"quorum"`
	// Needless means that the best survivor is already the only member.
	Needless  bool   `json:"alreadyAlone"`
	Copy      string `json:"copy,omitempty"`
	CopyBytes int64  `json:"copyBytes,omitempty"`
	// Recovered means that this run has replaced the member's files.
	Recovered bool `json:"recovered"`
	// Revision is that of the last write that it has kept, and StartRevision the one from which the member continues.
	Revision      int64 `json:"revision,omitempty"`
	StartRevision int64 `json:"startRevision,omitempty"`
	// SkippedChecks is offline.Machine.SkippedChecks.
	SkippedChecks bool `json:"skippedChecks,omitempty"`

	paused bool // the members run with --initial-cluster-state=auto
}

// Member is a member of the old cluster.
type Member struct {
	Name     string   `json:"name"` // the ID if it has never started
	ID       string   `json:"id"`
	Learner  bool     `json:"learner"`
	PeerURLs []string `json:"peerURLs"`

	clientURLs []string
}

// Survivor is a member that has its data.
type Survivor struct {
	Member
	Position Position `json:"position"`
	DataDir  string   `json:"dataDir,omitempty"` // empty on another machine
	WALDir   string   `json:"walDir,omitempty"`
	Corrupt  bool     `json:"corruptAlarm,omitempty"`
}

func memberOf(m membership.Member) Member {
	return Member{Name: nameOf(m), ID: membership.FormatID(m.ID), Learner: m.IsLearner, PeerURLs: m.PeerURLs, clientURLs: m.ClientURLs}
}

// newReport describes ranked candidates. best is the best of those on this machine.
func newReport(ranked []candidate, best *survivor) Report {
	r := Report{ClusterID: membership.FormatID(best.cluster), Needless: best.plan.Needless, Removes: []Member{}}
	for _, c := range ranked {
		s := Survivor{Member: memberOf(c.member), Position: c.end}
		if c.local != nil {
			s.DataDir, s.WALDir, s.Corrupt = c.local.dir.Data, c.local.dir.WAL, c.local.corrupt()
		}
		r.Survivors = append(r.Survivors, s)
	}
	voters, surviving := 0, 0
	for _, m := range best.plan.Members {
		if m.ID != best.id && ranked[0].local != nil {
			r.Removes = append(r.Removes, memberOf(m))
		}
		if m.IsLearner {
			continue
		}
		if voters++; r.survives(memberOf(m)) {
			surviving++
		}
	}
	slices.SortStableFunc(r.Removes, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	r.Quorum = surviving > voters/2
	return r
}

func (r *Report) survives(m Member) bool {
	return slices.ContainsFunc(r.Survivors, func(s Survivor) bool { return s.ID == m.ID })
}

// WriteJSON prints the report as one JSON object.
func (r *Report) WriteJSON(w io.Writer) error { return json.NewEncoder(w).Encode(r) }

// WritePlan prints the survivors and what Run does. The caller checks w for errors.
func (r *Report) WritePlan(w io.Writer) {
	r.writeSurvivors(w)
	best := r.Survivors[0]
	switch {
	case r.Needless:
		plain.Fprintf(w, "%s is already the only member of its cluster. There is nothing to change.\n", best.Name)
		return
	case len(r.Survivors) > 1 && r.Survivors[1].Position == best.Position:
		plain.Fprintf(w, "%s has the most data, as does %s. Only one may be recovered: %s.\n", best.Name, r.Survivors[1].Name, best.Name)
	case len(r.Survivors) > 1:
		plain.Fprintf(w, "%s has the most data.\n", best.Name)
	}
	if best.DataDir == "" {
		return
	}
	plain.Fprintln(w, "Plan:")
	if r.Copy != "" {
		plain.Fprintf(w, "  - Copy the data of %s (%s) to %s.\n", best.Name, human.Bytes(uint64(r.CopyBytes)), r.Copy)
	}
	if len(r.Removes) > 0 {
		plain.Fprintf(w, "  - Remove %s from the cluster.\n", names(r.Removes))
	}
	plain.Fprintf(w, "  - Make %s the only voting member. It keeps its keys, its ID and the cluster ID.\n", best.Name)
	plain.Fprintln(w, "  - Raise the revision and compact the history, so that watchers re-list and no revision is used twice.")
	r.writeWarnings(w)
}

func (r *Report) writeSurvivors(w io.Writer) {
	plain.Fprintf(w, "Survivors of cluster %s:\n", r.ClusterID)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	plain.Fprintf(table, "  MEMBER\tID\tROLE\tPOSITION (TERM/INDEX)\tDATA DIRECTORY\n")
	for _, s := range r.Survivors {
		role, dir := "voter", s.DataDir
		if s.Learner {
			role = "learner"
		}
		if dir == "" {
			dir = "on another machine"
		}
		plain.Fprintf(table, "  %s\t%s\t%s\t%s\t%s\n", s.Name, s.ID, role, s.Position, dir)
	}
	_ = table.Flush() // the caller checks w
	plain.Fprintln(w)
}

func (r *Report) writeWarnings(w io.Writer) {
	best := r.Survivors[0]
	if best.Corrupt {
		plain.Fprintf(w, "\nWarning: %s has a CORRUPT alarm: its data differs from that of its peers. Prefer another survivor, or a backup.\n", best.Name)
	}
	if len(r.Removes) == 0 {
		return
	}
	if unseen := slices.DeleteFunc(slices.Clone(r.Removes), r.survives); r.Quorum {
		plain.Fprintf(w, "\nThese survivors are a majority of the voting members. If they can start and reach each other, start them instead.\n")
	} else if len(unseen) > 0 {
		plain.Fprintf(w, "\nWrites that reached only %s are lost, even if they were acknowledged.\n", names(unseen))
		plain.Fprintf(w, "If another member still has its data, stop it and compare first. On its machine, run:\n"+
			"  quoinutl recover --data-dir DATA_DIR --dry-run --compare %s\n", human.ShellWord(r.positions()))
	}
	if r.paused {
		plain.Fprintf(w, "\nMake sure that no majority of the old members can return with their data. It would form a second cluster.\n")
		return
	}
	plain.Fprintf(w, "\nMake sure that %s cannot start again with the old settings. A majority of the old members would form a second cluster.\n",
		names(r.Removes))
}

// positions returns the survivors in the format of --compare. Names need not be unique, and may contain its separator.
func (r *Report) positions() string {
	var list []string
	for _, s := range r.Survivors {
		name := s.Name
		twin := func(m Member) bool { return m.Name == s.Name && m.ID != s.ID }
		if strings.Contains(name, ",") || twin(r.Survivors[0].Member) || slices.ContainsFunc(r.Removes, twin) {
			name = s.ID
		}
		list = append(list, name+"="+s.Position.String())
	}
	return strings.Join(list, ",")
}

// WriteNextSteps prints what follows a recovery. The caller checks w for errors.
func (r *Report) WriteNextSteps(w io.Writer) {
	if r.SkippedChecks {
		plain.Fprintf(w, "\nWarning: %s\n", offline.SkippedChecksNote)
	}
	best := r.Survivors[0]
	if r.Recovered {
		plain.Fprintf(w, "\nDone. %s is now a cluster of one member.\n", best.Name)
	}
	if r.paused {
		r.writeStepsAfterPause(w)
		return
	}
	dirs := best.DataDir
	if best.WALDir != "" {
		dirs += " and " + best.WALDir
	}
	plain.Fprintf(w, "\nNext steps:\n  1. Start %s with its usual settings and no extra flag. Its data is in %s. For the quoin service:\n"+
		"       systemctl start quoin\n", best.Name, dirs)
	ctl := "quoinctl"
	if len(best.clientURLs) > 0 { // a flag would conflict with an exported variable
		ctl = "ETCDCTL_ENDPOINTS=" + shellList(best.clientURLs) + " " + ctl
	}
	plain.Fprintf(w, "  2. %s Use the new addresses below too.\n", best.checkAddress())
	plain.Fprintf(w, "  3. Add members one at a time, each with an empty data directory. Until then, the cluster tolerates no failure.\n"+
		"     With TLS or authentication, first export ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY or ETCDCTL_USER as usual:\n")
	for _, args := range r.replacements() {
		plain.Fprintf(w, "       %s member replace %s\n", ctl, args)
	}
	if r.Recovered && r.Copy != "" {
		plain.Fprintf(w, "  4. Take a snapshot, and then delete the copy: %s\n", r.Copy)
	}
}

// checkAddress is a step. The data directory has only the member list; the running member also knows its settings.
func (m Member) checkAddress() plain.Block {
	return plain.Block(plain.Sprintf("If %s is no longer at %s, no member can join it.\n"+
		"     Then run `quoinctl status`, and the `member update` command that it prints.", m.Name, strings.Join(m.PeerURLs, ",")))
}

// replacements returns the arguments of `member replace` for each removed member. Standbys come last, since they use up --max-learners.
func (r *Report) replacements() []string {
	var voters, standbys []string
	for _, m := range r.Removes {
		args := human.ShellWord(m.Name) + " --peer-urls=" + shellList(m.PeerURLs)
		if len(m.clientURLs) > 0 && !slices.ContainsFunc(m.clientURLs, r.ambiguous) {
			args += " --client-urls=" + shellList(m.clientURLs)
		}
		switch {
		case m.Name == m.ID: // it has never started
		case m.Learner:
			standbys = append(standbys, args+" --learner")
		default:
			voters = append(voters, args)
		}
	}
	if len(voters) == 0 {
		voters = []string{"NAME --peer-urls=URL"}
	}
	return append(voters, standbys...)
}

// ambiguous reports whether the survivor advertises the same client URL, such as http://0.0.0.0:2379. `member replace` rejects those.
func (r *Report) ambiguous(url string) bool { return slices.Contains(r.Survivors[0].clientURLs, url) }

func shellList(urls []string) string { return human.ShellWord(strings.Join(urls, ",")) }

func (r *Report) writeStepsAfterPause(w io.Writer) {
	plain.Fprintf(w, "\n%s resumes now, and the other members join it by themselves.\n", r.Survivors[0].Name)
	if !r.Recovered {
		return
	}
	plain.Fprintf(w, "\nNext steps:\n  1. %s\n", r.Survivors[0].checkAddress())
	if r.Copy != "" {
		plain.Fprintf(w, "  2. Take a snapshot. The copy in %s stays until you delete it.\n", r.Copy)
	}
}

// names joins the names of at least one member, as in "a, b and c".
func names(members []Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.Name)
	}
	last := len(list) - 1
	if last == 0 {
		return list[0]
	}
	return strings.Join(list[:last], ", ") + " and " + list[last]
}
