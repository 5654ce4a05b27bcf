package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// Code is the exit status of a process.
type Code int

// The exit codes of etcdctl and etcdutl, by which scripts distinguish failures.
const (
	Failure       Code = 1   // the request or the operation failed
	BadConnection Code = 2   // creating the client failed: no endpoint, or rejected credentials
	InvalidInput  Code = 3   // the input on stdin is invalid
	BadFeature    Code = 4   // an unknown option value, or a format that the command does not support
	Interrupted   Code = 5   // the server canceled a watch, or a snapshot download failed
	IOFailure     Code = 6   // the input could not be read, or the output could not be written
	BadArguments  Code = 128 // the arguments contradict each other
)

// An ExitError is the failure of a command. A nil Err means that the command has already printed the cause.
type ExitError struct {
	Code Code
	Err  error
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return "failed"
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// Exit returns an ExitError, even if err is nil.
func Exit(code Code, err error) error { return &ExitError{code, err} }

// BadArgs returns an ExitError with the code BadArguments.
func BadArgs(sentence string) error { return Exit(BadArguments, errors.New(sentence)) }

// Failed gives err the code Failure, unless it is nil, has a code, or comes from Usage.
func Failed(err error) error { return withDefaultCode(Failure, err) }

// FailByDefault passes the errors of cmd and its descendants through Failed, so that they need to mark only mistakes.
func FailByDefault(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return Failed(run(cmd, args)) }
	}
	for _, sub := range cmd.Commands() {
		FailByDefault(sub)
	}
}

// OutputError is like Failed, for an error from writing the output. The code is IOFailure.
func OutputError(err error) error { return withDefaultCode(IOFailure, err) }

func withDefaultCode(code Code, err error) error {
	if _, hasCode := errors.AsType[*ExitError](err); err == nil || hasCode || IsUsage(err) {
		return err
	}
	return Exit(code, err)
}

type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Usage marks err as a mistake in the flags or arguments of a command.
func Usage(err error) error { return usageError{err} }

// Usagef formats an error as fmt.Errorf does, and marks it as Usage does.
func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// IsUsage reports whether err comes from Usage.
func IsUsage(err error) bool {
	_, ok := errors.AsType[usageError](err)
	return ok
}
