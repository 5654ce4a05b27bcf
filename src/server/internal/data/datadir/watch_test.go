package datadir

import (
	"errors"
	"testing"
	"testing/synctest"

	"quoin.dev/pkg/damage"
	"quoin.dev/pkg/vfs"
)

func TestWatchLooksTwiceAtAMissingFile(t *testing.T) {
	missing, truncated := &damage.Error{Kind: damage.WAL, Err: vfs.ErrGone}, &damage.Error{Kind: damage.WAL, Err: errors.New("truncated")}
	deleted := errors.New("the directory is gone")
	for name, c := range map[string]struct {
		findings  []error
		want      error
		suspended bool
	}{
		"one file stays missing":         {[]error{nil, missing, missing}, missing, true},
		"the other files follow":         {[]error{missing, deleted}, deleted, true},
		"the scrub replaces the segment": {[]error{missing, nil}, missing, true},
		"all files go at once":           {[]error{deleted}, deleted, false},
		"a file is truncated":            {[]error{truncated}, truncated, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			suspended := false
			err := watchFiles(t.Context(), func() (err error) {
				err, c.findings = c.findings[0], c.findings[1:]
				return err
			}, func() { suspended = true })
			if err != c.want || suspended != c.suspended {
				t.Errorf("%s: got %v, suspended=%t", name, err, suspended)
			}
		})
	}
}
