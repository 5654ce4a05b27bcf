package command

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
)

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
func failed(err error) error { return cli.Exit(cli.Failure, requestError(err)) }

// outputError attaches the exit code to a printer's error. It returns nil if err is nil.
func outputError(err error) error {
	var unsupported *printer.UnsupportedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &unsupported):
		return cli.Exit(cli.BadFeature, err)
	default:
		return cli.Exit(cli.IOFailure, err)
	}
}
