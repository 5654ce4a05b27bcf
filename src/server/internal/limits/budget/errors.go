package budget

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/human"
)

// ErrBusy refuses a call that may be repeated later. It is etcd's error, because clients know to back off from it.
var ErrBusy = rpctypes.ErrGRPCRequestTooManyRequests

// errReleased ends the work of a call whose connection is closed, or that was reset.
var errReleased = errors.New("etcdserver: the call was reset")

// The messages of a TooLargeError.
const (
	responseTooLarge = "etcdserver: the response exceeds the memory limit: it needs at least %s, and this member allows %s; " +
		"read in pages (set a limit) or with RangeStream, or give the member more memory"
	requestTooLarge = "etcdserver: the request exceeds the memory limit: its operations take %s once decoded, and this member allows %s; " +
		"split the transaction, or give the member more memory"
)

// TooLargeError refuses a request or response that could not be held even if the member had nothing else to do.
type TooLargeError struct {
	format          string
	bytes, maxBytes int64
}

// Error implements error.
func (e *TooLargeError) Error() string {
	return fmt.Sprintf(e.format, human.Bytes(uint64(e.bytes)), human.Bytes(uint64(e.maxBytes)))
}

// GRPCStatus gives the error its code.
func (e *TooLargeError) GRPCStatus() *status.Status {
	return status.New(codes.ResourceExhausted, e.Error())
}
