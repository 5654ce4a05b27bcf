// Package damage defines the error for stored data that changed after it was written, or that cannot be read back.
package damage

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Kind says which part of a data directory is damaged. It decides how a member repairs itself.
type Kind string

// The kinds are also label values of metrics.
const (
	Database Kind = "database"
	WAL      Kind = "wal"
)

// Outvoted means that the files are intact, but a majority of the members has other data. It is no sign of a bad disk. The member repairs
// itself as after damage to its WAL. The metrics of damage do not count it.
const Outvoted Kind = "outvoted"

// defaultNextStep is for code that knows neither the cluster nor the other files.
const defaultNextStep = "Keep the files. A member with healthy peers repairs itself when it starts; otherwise run `quoinutl salvage`"

// Error reports damage. A crash at any moment does not cause one.
type Error struct {
	Kind Kind
	// Path is the damaged file. It is empty until a caller that knows it uses In.
	Path string
	// Page is the first damaged page of a database, and Offset the first damaged byte of any other file. 0 means unknown.
	Page   uint64
	Offset int64
	// Err says what is wrong.
	Err error
	// NextStep tells the operator what to do, in whole sentences without the final period. Empty means general advice.
	NextStep string
}

// Errorf returns an Error whose Err is formatted as by fmt.Errorf.
func Errorf(kind Kind, format string, a ...any) *Error {
	return &Error{Kind: kind, Err: fmt.Errorf(format, a...)}
}

// As returns the first Error in the tree of err, or nil.
func As(err error) *Error {
	e, _ := errors.AsType[*Error](err)
	return e
}

// In returns the Error in err with the given path, if it has none yet. It returns any other error unchanged.
func In(path string, err error) error {
	e := As(err)
	if e == nil || e.Path != "" {
		return err
	}
	named := *e
	named.Path = path
	return &named
}

// Finding is the message without the next step.
func (e *Error) Finding() string {
	if e.Kind == Outvoted {
		return fmt.Sprint(e.Err)
	}
	var b strings.Builder
	b.WriteString(map[Kind]string{Database: "the database ", WAL: "the WAL "}[e.Kind])
	if e.Path != "" {
		b.WriteString(e.Path + " ")
	}
	b.WriteString("is damaged")
	switch {
	case e.Page != 0:
		fmt.Fprintf(&b, " at page %d", e.Page)
	case e.Offset != 0:
		fmt.Fprintf(&b, " at byte %d", e.Offset)
	}
	fmt.Fprintf(&b, ": %v", e.Err)
	return b.String()
}

func (e *Error) Error() string { return e.Finding() + ". " + cmp.Or(e.NextStep, defaultNextStep) }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }
