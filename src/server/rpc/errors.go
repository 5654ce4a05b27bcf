package rpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"

	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
	"quoin.dev/storage/state/membership"
)

// wireErrors maps internal errors to API errors.
var wireErrors = []struct{ from, to error }{
	{mvcc.ErrCompacted, rpctypes.ErrGRPCCompacted},
	{mvcc.ErrFutureRevision, rpctypes.ErrGRPCFutureRev},
	{apply.ErrKeyNotFound, rpctypes.ErrGRPCKeyNotFound},
	{apply.ErrNoSpace, rpctypes.ErrGRPCNoSpace},
	{apply.ErrCorrupt, rpctypes.ErrGRPCCorrupt},
	{membership.ErrIDNotFound, rpctypes.ErrGRPCMemberNotFound},
	{membership.ErrIDRemoved, rpctypes.ErrGRPCMemberNotFound},
	{membership.ErrIDExists, rpctypes.ErrGRPCMemberExist},
	{membership.ErrPeerURLExists, rpctypes.ErrGRPCPeerURLExist},
	{membership.ErrNotLearner, rpctypes.ErrGRPCMemberNotLearner},
	{membership.ErrTooManyLearners, rpctypes.ErrGRPCTooManyLearners},
	{membership.ErrLastVoter, notEnoughStarted},
	{member.ErrNotEnoughStarted, notEnoughStarted},
	{member.ErrUnhealthy, rpctypes.ErrGRPCUnhealthy},
	{member.ErrLearnerNotReady, rpctypes.ErrGRPCLearnerNotReady},
	{member.ErrNotLeader, rpctypes.ErrGRPCNotLeader},
	{member.ErrBadTransferee, rpctypes.ErrGRPCBadLeaderTransferee},
	{member.ErrDowngradeFormat, rpctypes.ErrGRPCWrongDowngradeVersionFormat},
	{member.ErrDowngradeTarget, rpctypes.ErrGRPCInvalidDowngradeTargetVersion},
	{member.ErrDowngradeRuns, rpctypes.ErrGRPCDowngradeInProcess},
	{member.ErrNoClusterVersion, rpctypes.ErrGRPCClusterVersionUnavailable},
	{lease.ErrNotFound, rpctypes.ErrGRPCLeaseNotFound},
	{lease.ErrExists, rpctypes.ErrGRPCLeaseExist},
	{lease.ErrTTLTooLarge, rpctypes.ErrGRPCLeaseTTLTooLarge},
	{auth.ErrRootUserNotExist, rpctypes.ErrGRPCRootUserNotExist},
	{auth.ErrRootRoleNotExist, rpctypes.ErrGRPCRootRoleNotExist},
	{auth.ErrUserAlreadyExist, rpctypes.ErrGRPCUserAlreadyExist},
	{auth.ErrUserEmpty, rpctypes.ErrGRPCUserEmpty},
	{auth.ErrUserNotFound, rpctypes.ErrGRPCUserNotFound},
	{auth.ErrRoleAlreadyExist, rpctypes.ErrGRPCRoleAlreadyExist},
	{auth.ErrRoleNotFound, rpctypes.ErrGRPCRoleNotFound},
	{auth.ErrRoleEmpty, rpctypes.ErrGRPCRoleEmpty},
	{auth.ErrAuthFailed, rpctypes.ErrGRPCAuthFailed},
	{auth.ErrPermissionNotGiven, rpctypes.ErrGRPCPermissionNotGiven},
	{auth.ErrPermissionDenied, rpctypes.ErrGRPCPermissionDenied},
	{auth.ErrRoleNotGranted, rpctypes.ErrGRPCRoleNotGranted},
	{auth.ErrPermissionNotGranted, rpctypes.ErrGRPCPermissionNotGranted},
	{auth.ErrAuthNotEnabled, rpctypes.ErrGRPCAuthNotEnabled},
	{auth.ErrInvalidAuthToken, rpctypes.ErrGRPCInvalidAuthToken},
	{auth.ErrInvalidAuthMgmt, rpctypes.ErrGRPCInvalidAuthMgmt},
	{auth.ErrAuthOldRevision, rpctypes.ErrGRPCAuthOldRevision},
	{auth.ErrNameTooLong, status.Error(codes.InvalidArgument, auth.ErrNameTooLong.Error())},
	{member.ErrRequestTooLarge, rpctypes.ErrGRPCRequestTooLarge},
	{member.ErrTimeout, rpctypes.ErrGRPCTimeout},
	{member.ErrTimeoutLeaderFail, rpctypes.ErrGRPCTimeoutDueToLeaderFail},
	{member.ErrTimeoutConnectionLost, rpctypes.ErrGRPCTimeoutDueToConnectionLost},
	{member.ErrStopped, rpctypes.ErrGRPCStopped},
	// The published API gives this one no code of its own, and clients match the text.
	{member.ErrTooManyRequests, status.Error(codes.Unknown, "etcdserver: too many requests")},
	// Unavailable makes clients retry on another member. The published API has no error for this.
	{member.ErrDiffers, status.Error(codes.Unavailable, member.ErrDiffers.Error())},
	{context.Canceled, status.Error(codes.Canceled, "context canceled")},
	{context.DeadlineExceeded, status.Error(codes.DeadlineExceeded, "context deadline exceeded")},
}

// notEnoughStarted is returned with code Unknown, although the published API declares another code.
var notEnoughStarted = status.Error(codes.Unknown, member.ErrNotEnoughStarted.Error())

// errDamaged hides the finding, which names a file. Clients repeat a read on another member. A write may have been committed, so this
// must not be one of the errors that they take for a rejection.
var errDamaged = status.Error(codes.Unavailable, member.ErrDamaged.Error())

// errOutvoted is like errDamaged.
var errOutvoted = status.Error(codes.Unavailable, member.ErrOutvoted.Error())

// toWire translates an error for the client; one that has a gRPC status already keeps it.
func toWire(err error) error {
	if err == nil {
		return nil
	}
	if _, isStatus := err.(interface{ GRPCStatus() *status.Status }); isStatus {
		return err
	}
	found := damage.As(err)
	if found != nil && found.Kind == damage.Outvoted || errors.Is(err, member.ErrOutvoted) {
		return errOutvoted
	}
	if found != nil || errors.Is(err, member.ErrDamaged) {
		return errDamaged
	}
	for _, w := range wireErrors {
		if errors.Is(err, w.from) {
			return w.to
		}
	}
	for _, condition := range []error{member.ErrUnconfirmed, member.ErrRejoining, member.ErrDiverged, member.ErrOtherCluster} {
		if errors.Is(err, condition) { // its text has the next step
			return status.Error(codes.Unavailable, err.Error())
		}
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unknown, err.Error())
}
