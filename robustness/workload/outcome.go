package workload

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/rpctypes"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/quoin/robustness/history"
)

// OutcomeOf classifies a call by its error. sent means that some part of the call may have reached a member.
//
// It matches the error text rather than the code, because members return some errors with code Unknown. The outcome is unknown unless the
// error guarantees that the request had no effect and never will.
func OutcomeOf(request proto.Message, err error, sent bool) history.Outcome {
	switch {
	case err == nil:
		return history.OK
	case !sent:
		return history.Refused
	}
	if _, ok := request.(*v3lockpb.LockRequest); ok {
		// Lock consists of several requests, and the first may have been applied even if a later one is rejected.
		return history.Unknown
	}
	if isRefusal(err) {
		return history.Refused
	}
	return history.Unknown
}

// isRefusal reports whether err means that the member rejected the request without any effect.
func isRefusal(err error) bool {
	if class, ok := errorClasses[rpctypes.ErrorDesc(err)]; ok {
		return class.outcome == history.Refused
	}
	// Unimplemented means that no handler ran. ResourceExhausted from a member would be as conclusive, but the client also returns that
	// code for a response that is too large.
	return status.Code(err) == codes.Unimplemented
}

// matchesError reports whether err has the same text as the gRPC error wire.
func matchesError(err, wire error) bool { return rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(wire) }

// isStaleToken reports whether err means that the user needs a new token.
func isStaleToken(err error) bool {
	return matchesError(err, rpctypes.ErrGRPCInvalidAuthToken) || matchesError(err, rpctypes.ErrGRPCAuthOldRevision) ||
		matchesError(err, rpctypes.ErrGRPCUserEmpty)
}

// errorClass is the outcome that an error implies for its request, and the reason.
type errorClass struct {
	outcome history.Outcome
	reason  string
}

// Reasons why a request had no effect.
const (
	failedValidation = "the member validates the request before it proposes it"
	rejectedAtApply  = "all members reject the entry when they apply it, before any change"
	notProposed      = "the member rejects the request before it proposes it"
	noHandler        = "the call is rejected before it reaches its handler"
)

// Reasons why the outcome is unknown.
const (
	stillInFlight = "the proposal is in flight, and the member has only stopped waiting for it"
	anyPhase      = "the error can occur in any phase of a call, even after part of it was applied"
)

// errorClasses maps the text of every known error to its class.
var errorClasses = func() map[string]errorClass {
	m := map[string]errorClass{}
	add := func(outcome history.Outcome, reason string, errs ...error) {
		for _, err := range errs {
			m[rpctypes.ErrorDesc(err)] = errorClass{outcome, reason}
		}
	}
	fromText := func(texts ...string) (errs []error) {
		for _, text := range texts {
			errs = append(errs, status.Error(codes.Unknown, text))
		}
		return errs
	}

	add(history.Refused, failedValidation,
		rpctypes.ErrGRPCEmptyKey, rpctypes.ErrGRPCValueProvided, rpctypes.ErrGRPCLeaseProvided, rpctypes.ErrGRPCTooManyOps,
		rpctypes.ErrGRPCDuplicateKey, rpctypes.ErrGRPCInvalidSortOption, rpctypes.ErrGRPCRequestTooLarge, rpctypes.ErrGRPCMemberBadURLs,
		rpctypes.ErrGRPCLeaseTTLTooLarge, rpctypes.ErrGRPCWrongDowngradeVersionFormat, rpctypes.ErrGRPCInvalidDowngradeTargetVersion)
	// A transaction validates the revisions, leases and keys of all its operations before its first write.
	add(history.Refused, rejectedAtApply,
		rpctypes.ErrGRPCKeyNotFound, rpctypes.ErrGRPCCompacted, rpctypes.ErrGRPCFutureRev, rpctypes.ErrGRPCLeaseNotFound, rpctypes.ErrGRPCLeaseExist,
		rpctypes.ErrGRPCMemberExist, rpctypes.ErrGRPCPeerURLExist, rpctypes.ErrGRPCMemberNotFound, rpctypes.ErrGRPCMemberNotLearner,
		rpctypes.ErrGRPCTooManyLearners, rpctypes.ErrGRPCCorrupt)
	add(history.Refused, rejectedAtApply,
		rpctypes.ErrGRPCRootUserNotExist, rpctypes.ErrGRPCRootRoleNotExist, rpctypes.ErrGRPCUserAlreadyExist, rpctypes.ErrGRPCUserEmpty,
		rpctypes.ErrGRPCUserNotFound, rpctypes.ErrGRPCRoleAlreadyExist, rpctypes.ErrGRPCRoleNotFound, rpctypes.ErrGRPCRoleEmpty,
		rpctypes.ErrGRPCPermissionNotGiven, rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCRoleNotGranted, rpctypes.ErrGRPCPermissionNotGranted,
		rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCAuthNotEnabled, rpctypes.ErrGRPCInvalidAuthMgmt, rpctypes.ErrGRPCAuthOldRevision)
	add(history.Refused, notProposed,
		rpctypes.ErrGRPCRequestTooManyRequests, rpctypes.ErrGRPCUnhealthy, rpctypes.ErrGRPCMemberNotEnoughStarted, rpctypes.ErrGRPCLearnerNotReady,
		rpctypes.ErrGRPCNotLeader, rpctypes.ErrGRPCBadLeaderTransferee, rpctypes.ErrGRPCClusterVersionUnavailable,
		rpctypes.ErrGRPCDowngradeInProcess, rpctypes.ErrGRPCNoInflightDowngrade, rpctypes.ErrGRPCClusterIDMismatch)
	add(history.Refused, notProposed, fromText("auth: too many passwords are being checked",
		"auth: authentication failed, password was given for no password user", "auth: token signing attempted with verify-only key")...)
	add(history.Refused, noHandler,
		rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCNotSupportedForLearner, rpctypes.ErrGRPCNotCapable,
		rpctypes.ErrGRPCInvalidClientAPIVersion)
	add(history.Refused, noHandler, fromText(rpctypes.RedirectText)...)

	add(history.Unknown, stillInFlight,
		rpctypes.ErrGRPCTimeout, rpctypes.ErrGRPCTimeoutDueToLeaderFail, rpctypes.ErrGRPCTimeoutDueToConnectionLost,
		rpctypes.ErrGRPCTimeoutWaitAppliedIndex, rpctypes.ErrGRPCStopped, rpctypes.ErrGRPCCanceled, rpctypes.ErrGRPCDeadlineExceeded)
	add(history.Unknown, anyPhase, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCLeaderChanged, rpctypes.ErrGRPCWatchCanceled)
	add(history.Unknown, anyPhase, fromText("not a primary lessor", "mutex: session is expired",
		"etcdserver: this member's data is inconsistent with its peers; use another endpoint",
		"etcdserver: this member holds something else than the others; ask another member")...) // the same error from older versions
	add(history.Unknown, "a member that exceeds its quota while the entry is in flight applies it, and still returns this error",
		rpctypes.ErrGRPCNoSpace)
	return m
}()
