package rpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/damage"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/request/proposal"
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
	{errs.ErrNotEnoughStarted, notEnoughStarted},
	{reconfig.ErrUnhealthy, rpctypes.ErrGRPCUnhealthy},
	{errs.ErrLearnerNotReady, rpctypes.ErrGRPCLearnerNotReady},
	{errs.ErrNotLeader, rpctypes.ErrGRPCNotLeader},
	{leadership.ErrBadTransferee, rpctypes.ErrGRPCBadLeaderTransferee},
	{clusterversion.ErrDowngradeFormat, rpctypes.ErrGRPCWrongDowngradeVersionFormat},
	{clusterversion.ErrDowngradeTarget, rpctypes.ErrGRPCInvalidDowngradeTargetVersion},
	{clusterversion.ErrDowngradeRuns, rpctypes.ErrGRPCDowngradeInProcess},
	{clusterversion.ErrNoClusterVersion, rpctypes.ErrGRPCClusterVersionUnavailable},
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
	{proposal.ErrRequestTooLarge, rpctypes.ErrGRPCRequestTooLarge},
	{errs.ErrTimeout, rpctypes.ErrGRPCTimeout},
	{errs.ErrTimeoutLeaderFail, rpctypes.ErrGRPCTimeoutDueToLeaderFail},
	{errs.ErrTimeoutConnectionLost, rpctypes.ErrGRPCTimeoutDueToConnectionLost},
	{errs.ErrLeaderChanged, rpctypes.ErrGRPCLeaderChanged},
	{errs.ErrStopped, rpctypes.ErrGRPCStopped},
	// The published API gives this one no code of its own, and clients match the text.
	{errs.ErrTooManyRequests, status.Error(codes.Unknown, "etcdserver: too many requests")},
	// Unavailable makes clients retry on another member. The published API has no error for this.
	{errs.ErrDiffers, status.Error(codes.Unavailable, errs.ErrDiffers.Error())},
	{context.Canceled, status.Error(codes.Canceled, "context canceled")},
	{context.DeadlineExceeded, status.Error(codes.DeadlineExceeded, "context deadline exceeded")},
}

// notEnoughStarted is returned with code Unknown, although the published API declares another code.
var notEnoughStarted = status.Error(codes.Unknown, errs.ErrNotEnoughStarted.Error())

// errDamaged hides the finding, which names a file. Clients repeat a read on another member. A write may have been committed, so this
// must not be one of the errors that they take for a rejection.
var errDamaged = status.Error(codes.Unavailable, errs.ErrDamaged.Error())

// errOutvoted is like errDamaged.
var errOutvoted = status.Error(codes.Unavailable, errs.ErrOutvoted.Error())

// toWire translates an error for the client; one that has a gRPC status already keeps it.
func toWire(err error) error {
	if err == nil {
		return nil
	}
	if _, isStatus := err.(interface{ GRPCStatus() *status.Status }); isStatus {
		return err
	}
	found := damage.As(err)
	if found != nil && found.Kind == damage.Outvoted || errors.Is(err, errs.ErrOutvoted) {
		return errOutvoted
	}
	if found != nil || errors.Is(err, errs.ErrDamaged) {
		return errDamaged
	}
	for _, w := range wireErrors {
		if errors.Is(err, w.from) {
			return w.to
		}
	}
	for _, condition := range []error{errs.ErrUnconfirmed, errs.ErrRejoining, errs.ErrDiverged, errs.ErrOtherCluster} {
		if errors.Is(err, condition) { // its text has the next step
			return status.Error(codes.Unavailable, err.Error())
		}
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unknown, err.Error())
}
