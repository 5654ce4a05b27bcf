package printer

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

func (u unsupported) Report(diagnosis.Report) error { return u.refuse() }

var reportHeader = []string{
	"name", "id", "endpoint", "role", "version", "db size", "in use", "quota", "lag", "latency", "alarms", "errors", "implementation",
}

// reportRows returns one row per member. The status columns are empty for a member that did not respond.
func reportRows(r diagnosis.Report) [][]string {
	var rows [][]string
	for _, m := range r.Members {
		row := []string{m.Listed.GetName(), id(m.Listed.GetID()), m.Endpoint, m.Role}
		var software, quota string
		if s := m.Status; s != nil {
			software = m.Software.String()
			if s.DbSizeQuota != 0 { // etcd 3.4 and 3.5 report none
				quota = human.Bytes(uint64(s.DbSizeQuota))
			}
			row = append(row, s.Version, human.Bytes(uint64(s.DbSize)), human.Bytes(uint64(s.DbSizeInUse)), quota,
				fmt.Sprint(m.Lag), m.Took.Round(10*time.Microsecond).String())
		} else {
			row = append(row, "", "", "", "", "", "")
		}
		var errors []string
		for _, text := range reportErrors(m) {
			if !strings.Contains(text, " alarm:") { // every member repeats all alarms, which have their own column
				errors = append(errors, headline(text))
			}
		}
		rows = append(rows, append(row, strings.Join(m.Alarms, ","), strings.Join(errors, "; "), software))
	}
	return rows
}

// headline drops the details of a member's error from the table. The reasons above it have the whole text.
func headline(text string) string {
	const prefix = "etcdserver: "
	if rest, ok := strings.CutPrefix(text, prefix); ok {
		rest, _, _ = strings.Cut(rest, ": ")
		return prefix + rest
	}
	return text
}

func reportErrors(m diagnosis.Line) []string {
	if m.Status == nil && m.Trouble != "" {
		return []string{m.Trouble}
	}
	return m.Status.GetErrors()
}

func printVerdict(w io.Writer, r diagnosis.Report) {
	plain.Fprintln(w, r.Summary())
	for _, reason := range r.Reasons {
		plain.Fprintf(w, "  %s\n", reason)
	}
	for _, note := range r.Notes {
		plain.Fprintf(w, "  note: %s\n", note)
	}
	if r.Rollback != nil {
		plain.Fprintf(w, "  %s\n", r.Rollback.Advice)
	}
}

// Report begins with the verdict in one line.
func (s *simple) Report(r diagnosis.Report) error {
	printVerdict(s.out, r)
	if len(r.Members) == 0 {
		return s.out.Flush()
	}
	s.out.WriteByte('\n')
	columns := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{reportHeader}, plainCells(reportRows(r))...) {
		for i, cell := range row {
			if cell == "" {
				row[i] = "-"
			}
		}
		plain.Fprintln(columns, plain.Block(strings.Join(row, "\t")))
	}
	if err := columns.Flush(); err != nil {
		return err
	}
	return s.out.Flush()
}

func (t *table) Report(r diagnosis.Report) error {
	printVerdict(t.out, r)
	if len(r.Members) == 0 {
		return t.out.Flush()
	}
	return t.draw(reportHeader, reportRows(r))
}

// reportDocument is the machine-readable form of a report. IDs are hexadecimal, as commands expect them.
type reportDocument struct {
	Verdict string           `json:"verdict"`
	Voters  int              `json:"voters"`
	Working int              `json:"working"`
	Quorum  int              `json:"quorum"`
	MayFail int              `json:"may_fail"`
	Leader  string           `json:"leader"`
	Reasons []string         `json:"reasons"`
	Members []memberDocument `json:"members"`

	Comparison string   `json:"comparison"`
	Notes      []string `json:"notes"`

	ClusterVersion string            `json:"cluster_version"`
	Rollback       *rollbackDocument `json:"rollback"`
}

type rollbackDocument struct {
	To       string `json:"to"`
	Held     bool   `json:"held"`
	Finalize string `json:"finalize_command"`
	Advice   string `json:"advice"`
}

type memberDocument struct {
	Name           string   `json:"name"`
	ID             string   `json:"id"`
	Endpoint       string   `json:"endpoint"`
	Role           string   `json:"role"`
	Answers        bool     `json:"answers"`
	Version        string   `json:"version"`
	StorageVersion string   `json:"storage_version"`
	DBSize         int64    `json:"db_size"`
	DBSizeInUse    int64    `json:"db_size_in_use"`
	DBSizeQuota    int64    `json:"db_size_quota"`
	RaftTerm       uint64   `json:"raft_term"`
	AppliedIndex   uint64   `json:"raft_applied_index"`
	Lag            uint64   `json:"lag"`
	LatencySeconds float64  `json:"latency_seconds"`
	Alarms         []string `json:"alarms"`
	Errors         []string `json:"errors"`

	Implementation        string `json:"implementation"`
	ImplementationVersion string `json:"implementation_version"`
}

func (j *jsonFormat) Report(r diagnosis.Report) error {
	d := reportDocument{
		Verdict: r.Verdict.String(), Voters: r.Voters, Working: r.Working, Quorum: r.Quorum, MayFail: r.MayFail, Leader: id(r.Leader),
		Reasons: orEmpty(r.Reasons), Members: []memberDocument{}, Comparison: string(r.Comparison), Notes: orEmpty(r.Notes),
		ClusterVersion: r.ClusterVersion, Rollback: (*rollbackDocument)(r.Rollback),
	}
	for _, m := range r.Members {
		s := m.Status // may be nil; the getters then return zero values
		d.Members = append(d.Members, memberDocument{
			Name: m.Listed.GetName(), ID: id(m.Listed.GetID()), Endpoint: m.Endpoint, Role: m.Role, Answers: s != nil,
			Version: s.GetVersion(), StorageVersion: s.GetStorageVersion(),
			DBSize: s.GetDbSize(), DBSizeInUse: s.GetDbSizeInUse(), DBSizeQuota: s.GetDbSizeQuota(),
			RaftTerm: s.GetRaftTerm(), AppliedIndex: s.GetRaftAppliedIndex(), Lag: m.Lag, LatencySeconds: m.Took.Seconds(),
			Alarms: orEmpty(m.Alarms), Errors: orEmpty(reportErrors(m)),
			Implementation: m.Software.Implementation, ImplementationVersion: m.Software.Version,
		})
	}
	return j.document(d)
}

// orEmpty makes a nil list encode as [] instead of null.
func orEmpty(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}
