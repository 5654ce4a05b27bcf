package salvage

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"

	"quoin.dev/pkg/plain"
)

// Report says what a salvage found, used and lost. A key that it does not list has the value and the lease that it had in the
// original. A key can be missing without being listed only if its last write is in LostRevisions or LostEntries.
type Report struct {
	// Lossless means that nothing is known or suspected to be lost.
	Lossless bool `json:"lossless"`
	// Verified means that checksums cover everything that was used.
	Verified bool `json:"verified"`
	// OutputDir is empty after a dry run.
	OutputDir string `json:"outputDir,omitempty"`
	KeyCount  int    `json:"keyCount"`
	// Revision is that of the salvaged state. The member starts at StartRevision, which is higher unless Lossless is set.
	Revision      int64 `json:"revision"`
	StartRevision int64 `json:"startRevision"`
	AuthEnabled   bool  `json:"authEnabled"`

	Damage  []string `json:"damage,omitempty"`
	Sources []string `json:"sources,omitempty"`
	// LostRevisions may lack some or all of their changes. LostEntries are raft indexes; their requests are unknown.
	LostRevisions []Range `json:"lostRevisions,omitempty"`
	LostEntries   []Range `json:"lostEntries,omitempty"`
	// Losses are about anything but keys. Notes are other facts that the operator must know.
	Losses []string `json:"losses,omitempty"`
	Notes  []string `json:"notes,omitempty"`
	// Keys are in byte order.
	Keys []Key `json:"-"`

	swap string // the command that puts the result in place
}

// Range includes both ends. To is 0 if the end is unknown.
type Range struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to,omitempty"`
}

func (r Range) String() string {
	switch r.To {
	case 0:
		return fmt.Sprintf("%d and later, if any", r.From)
	case r.From:
		return fmt.Sprint(r.From)
	}
	return fmt.Sprintf("%d to %d", r.From, r.To)
}

// Key is a key that may differ from the original.
type Key struct {
	Name   string
	Reason Reason
	// Revision is that of the key in the result, or 0 if the result does not have the key.
	Revision int64
}

// Reason says why a key is listed.
type Reason string

// The reasons, from the most specific to the least.
const (
	Lost       Reason = "lost"
	Deleted    Reason = "deleted"
	Logged     Reason = "logged"
	Uncertain  Reason = "uncertain"
	Restored   Reason = "restored"
	Expiring   Reason = "expiring"
	Unverified Reason = "unverified"
	Stale      Reason = "stale"
)

var reasonTexts = []struct {
	Reason
	text string
}{
	{Lost, "a write is probably lost; the key is missing or has an older value"},
	{Deleted, "a deletion is probably lost; the key exists again"},
	{Logged, "the key is missing, but the WAL has a put that may have succeeded; `quoinutl wal dump` shows it"},
	{Uncertain, "a replayed request depended on lost data, and may have had another outcome"},
	{Restored, "taken from an older state; the key may have been changed or deleted since"},
	{Expiring, "the key's lease is lost; its replacement expires unless a client renews it"},
	{Unverified, "the database has damage that could not be located; the key or its value may be wrong"},
	{Stale, "a lost revision or entry may have changed or deleted the key"},
}

// textItems is how many items of one list WriteText prints.
const textItems = 50

// WriteText prints the report for an operator. It shortens long lists.
func (r *Report) WriteText(w io.Writer) error {
	out := bufio.NewWriter(w)
	writeList(out, "Damage", r.Damage, len(r.Damage))
	writeList(out, "Sources", r.Sources, len(r.Sources))
	writeList(out, "Lost revisions (keys that only they wrote are missing)", r.LostRevisions, len(r.LostRevisions))
	writeList(out, "Lost WAL entries (keys that only they wrote are missing)", r.LostEntries, len(r.LostEntries))
	for _, reason := range reasonTexts {
		lines, total := r.keyLines(reason.Reason)
		writeList(out, fmt.Sprintf("Keys marked %s (%d): %s", reason.Reason, total, reason.text), lines, total)
	}
	writeList(out, "Other losses", r.Losses, len(r.Losses))
	writeList(out, "Notes", r.Notes, len(r.Notes))
	plain.Fprintf(out, "Salvaged keys: %d, at revision %d. ", r.KeyCount, r.Revision)
	switch {
	case !r.Lossless:
		plain.Fprintf(out, "Data may be lost; see above.\nThe member starts at revision %d. Earlier revisions are compacted, so watchers re-list.\n",
			r.StartRevision)
	case r.Verified:
		plain.Fprintln(out, "Nothing is lost.")
	default:
		plain.Fprintln(out, "No loss was found, but the contents could not be verified.")
	}
	if r.OutputDir == "" {
		plain.Fprintln(out, "This was a dry run: no data directory was created.")
	} else {
		plain.Fprintf(out, "Wrote %s. Put it in place with this command, which keeps the original, and start the member as usual:\n  %s\n"+
			"If that disk is failing, point the member's settings at the new files instead.\n", r.OutputDir, r.swap)
	}
	return out.Flush()
}

func (r *Report) keyLines(reason Reason) (lines []string, total int) {
	for _, k := range r.Keys {
		if k.Reason != reason {
			continue
		}
		if total++; total > textItems {
			continue
		}
		if k.Revision == 0 {
			lines = append(lines, fmt.Sprintf("%q (missing)", k.Name))
		} else {
			lines = append(lines, fmt.Sprintf("%q (at revision %d)", k.Name, k.Revision))
		}
	}
	return lines, total
}

func writeList[T any](out io.Writer, title string, items []T, total int) {
	if total == 0 {
		return
	}
	plain.Fprintf(out, "%s:\n", title)
	for _, item := range items[:min(total, textItems)] {
		plain.Fprintf(out, "  %v\n", item)
	}
	if total > textItems {
		plain.Fprintf(out, "  and %d more; to list all, run again with --dry-run -w json instead of --output-dir\n", total-textItems)
	}
	plain.Fprintln(out)
}

type keyJSON struct {
	Key      string `json:"key,omitempty"`
	Base64   []byte `json:"keyBase64,omitempty"` // instead of Key, if that is not UTF-8
	Reason   Reason `json:"reason"`
	Revision int64  `json:"revision"`
}

// WriteJSON prints the whole report as one object. It encodes one key at a time, since every key may be listed.
func (r *Report) WriteJSON(w io.Writer) error {
	head, err := json.Marshal(r)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	out.WriteString(string(head[:len(head)-1]) + `,"keys":[`)
	separator := ""
	for _, k := range r.Keys {
		item := keyJSON{Key: k.Name, Reason: k.Reason, Revision: k.Revision}
		if !utf8.ValidString(k.Name) {
			item.Key, item.Base64 = "", []byte(k.Name)
		}
		line, err := json.Marshal(item)
		if err != nil {
			return err
		}
		out.WriteString(separator + "\n" + string(line))
		separator = ","
	}
	out.WriteString("]}\n")
	return out.Flush()
}

func addf(list *[]string, format string, a ...any) { *list = append(*list, fmt.Sprintf(format, a...)) }
