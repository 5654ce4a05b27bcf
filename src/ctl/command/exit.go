package command

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/ctl/printer"
)

// exitCode is the exit status of the process. Scripts written for etcdctl use it to distinguish failures.
type exitCode int

const (
	success       exitCode = 0
	failure       exitCode = 1   // the request failed
	badConnection exitCode = 2   // creating the client failed: no endpoint, or rejected credentials
	invalidInput  exitCode = 3   // the input on stdin is invalid
	badFeature    exitCode = 4   // an unknown option value, or a format that the response does not support
	interrupted   exitCode = 5   // the server canceled a watch, or a snapshot download failed
	ioFailure     exitCode = 6   // the output could not be written
	badArguments  exitCode = 128 // the arguments contradict each other
)

// exitError is an error with an exit code. A nil err means that the failure has already been printed.
type exitError struct {
	code exitCode
	err  error
}

func (e *exitError) Error() string {
	if e.err == nil {
		return "failed"
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

func exit(code exitCode, err error) error { return &exitError{code, err} }

// badArgs returns the error for invalid arguments.
func badArgs(sentence string) error { return exit(badArguments, errors.New(sentence)) }

// usageError is an error in the flags; the usage of the command is printed below it.
type usageError struct {
	err error
}

func (e *usageError) Error() string { return e.err.Error() }

// requestError normalizes the error of a failed request for display. The client, the member or the transport may notice an
// expired deadline first. The message starts the same way in all three cases. The client appends why no member was reachable.
func requestError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if s, isStatus := status.FromError(err); isStatus && s.Code() == codes.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// failed attaches the exit code to the error of a failed request.
func failed(err error) error { return exit(failure, requestError(err)) }

// outputError attaches the exit code to a printer's error. It returns nil if err is nil.
func outputError(err error) error {
	var unsupported *printer.UnsupportedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &unsupported):
		return exit(badFeature, err)
	default:
		return exit(ioFailure, err)
	}
}
