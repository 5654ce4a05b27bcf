package recovery

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Position is the last entry of a raft log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (p Position) String() string { return fmt.Sprintf("%d/%d", p.Term, p.Index) }

// compare orders logs as an election does (raft thesis, section 3.6.1): the later one has every committed entry of the other.
func (p Position) compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Term, other.Term), cmp.Compare(p.Index, other.Index))
}

// Remote is a survivor on another machine.
type Remote struct {
	Member   string // its name or ID
	Position Position
}

// ParseRemote parses NAME=TERM/INDEX, which a dry run prints.
func ParseRemote(text string) (Remote, error) {
	at := strings.LastIndex(text, "=")
	termText, indexText, _ := strings.Cut(text[at+1:], "/")
	term, termErr := strconv.ParseUint(termText, 10, 64)
	index, indexErr := strconv.ParseUint(indexText, 10, 64)
	if at < 1 || termErr != nil || indexErr != nil {
		return Remote{}, fmt.Errorf("%q is not NAME=TERM/INDEX, as in node2=5/1042; --dry-run prints it on that member's machine", text)
	}
	return Remote{Member: text[:at], Position: Position{Term: term, Index: index}}, nil
}
