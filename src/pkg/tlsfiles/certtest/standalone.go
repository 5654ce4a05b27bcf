package certtest

import (
	"errors"
	"fmt"
)

// InDir returns a T for programs that are not tests. Its TempDir is always dir, which must exist, so it suits one CA. Call the functions
// that use it, and the methods of that CA, only inside Try.
func InDir(dir string) T { return inDir(dir) }

type inDir string

// failure is what inDir panics with.
type failure struct{ error }

func (d inDir) Helper()         {}
func (d inDir) TempDir() string { return string(d) }
func (d inDir) Fatal(a ...any)  { panic(failure{errors.New(fmt.Sprint(a...))}) }

// Try calls f, and returns the failure of a T from InDir as an error.
func Try(f func()) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = fmt.Errorf("generate certificates: %w", r.error)
		default:
			panic(r)
		}
	}()
	f()
	return nil
}
