package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/term"
)

// unreachableNonMembers lists the endpoints that do not respond and belong to no member. They are typos in --endpoints or former
// members. Unreachable members are reported separately, in more detail.
func unreachableNonMembers(answers []probeResult, members []diagnosis.Member) (endpoints []string) {
	for _, ans := range answers {
		isMember := slices.ContainsFunc(members, func(m diagnosis.Member) bool { return m.Status == nil && m.Endpoint == ans.endpoint })
		if ans.status == nil && !isMember {
			endpoints = append(endpoints, fmt.Sprintf("%s (%s)", ans.endpoint, explainTransport(ans.err)))
		}
	}
	return endpoints
}

// explainNoMemberList reports why no endpoint returned the member list. A rejected request says nothing about the cluster's
// health, so it is returned as an error.
func explainNoMemberList(answers []probeResult) (f diagnosis.Facts, err error) {
	var troubles []string
	step := "Check --endpoints and the TLS flags, and run `systemctl status quoin` on the members' hosts."
	for _, ans := range answers {
		switch {
		case ans.status.GetIsLearner():
			return f, fmt.Errorf("%s is a learner and cannot report the cluster status; list a voting member in --endpoints", ans.endpoint)
		case ans.status != nil || isRejection(ans.err):
			return f, fmt.Errorf("failed to get the cluster status from %s: %w", ans.endpoint, ans.err)
		case isDelayed(ans.err):
			step = "List the other members in --endpoints, and start those that are down."
			troubles = append(troubles, fmt.Sprintf("%s reports: %s.", ans.endpoint, explainTransport(ans.err)))
		case ans.login && !errors.As(ans.err, new(*client.UnreachableError)):
			step = "Logging in with a password needs a quorum. Start the members that are down, or authenticate with a client certificate."
			troubles = append(troubles, fmt.Sprintf("Authentication is unavailable at %s: %s.", ans.endpoint, explainTransport(ans.err)))
		default:
			why := explainTransport(ans.err)
			step = cmp.Or(stepFor(why), step)
			troubles = append(troubles, fmt.Sprintf("%s is unreachable: %s.", ans.endpoint, why))
		}
	}
	f.Read = strings.Join(append(troubles, step), " ")
	return f, nil
}

// partialDenial returns an error if an old etcd, which gives anyone its status, has led to a member that does not. That member is
// not down.
func partialDenial(answers []probeResult) error {
	if !slices.ContainsFunc(answers, func(ans probeResult) bool { return diagnosis.ParseEtcdVersion(ans.status.GetVersion()).Before(6) }) {
		return nil
	}
	for _, ans := range answers {
		if errors.Is(ans.err, rpctypes.ErrUserEmpty) || errors.Is(ans.err, rpctypes.ErrPermissionDenied) {
			return fmt.Errorf("failed to get the cluster status from %s: %w", ans.endpoint, ans.err)
		}
	}
	return nil
}

// stepFor returns the next step for some reasons why an endpoint is unreachable, and "" for the others.
func stepFor(why string) string {
	switch {
	case strings.Contains(why, "certificate has expired"):
		return "Replace the member's --cert-file, which it loads without a restart, or correct the clock of this machine."
	case strings.Contains(why, "expired certificate"):
		return "Replace the client certificate in --cert, or correct the member's clock."
	case strings.Contains(why, "still starting"):
		return "A starting member may wait for a quorum before it responds. Start the other members, and check its server log " +
			"for why it cannot connect to them, such as an expired peer certificate."
	}
	return ""
}

// isRejection reports whether a member received the request and rejected it. A learner's "not supported" does not count.
func isRejection(err error) bool {
	if rpctypes.Error(err) == rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner) {
		return false
	}
	switch Code(err) {
	case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.FailedPrecondition:
		return true
	}
	return false
}

// Code returns the gRPC code of err, even if the client has converted it to an EtcdError.
func Code(err error) codes.Code {
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return known.Code()
	}
	return status.Code(err)
}

// isDelayed reports whether a member has responded that it is repairing its files, or waiting to start.
func isDelayed(err error) bool {
	if err == nil {
		return false
	}
	text := rpctypes.ErrorDesc(err)
	return strings.HasPrefix(text, rpctypes.RepairingText) || strings.HasPrefix(text, rpctypes.WaitingText)
}

// failureCause replaces the error of a fail-fast call with the reason why no member is reachable, if there is one.
func failureCause(c *client.Client, err error) error {
	if why := c.Unreachable(); err != nil && why != nil {
		return why
	}
	return err
}

// explainTransport describes why an endpoint does not respond, without naming the endpoint.
func explainTransport(err error) string {
	var unreachable *client.UnreachableError
	switch {
	case err == nil:
		return "unknown"
	case errors.As(err, &unreachable) && len(unreachable.Endpoints) == 1:
		return term.WithHints(unreachable.Endpoints[0].Reason)
	case errors.Is(err, context.DeadlineExceeded):
		return err.Error()
	case status.Code(err) == codes.DeadlineExceeded:
		return context.DeadlineExceeded.Error()
	}
	if s, ok := status.FromError(err); ok {
		return s.Message()
	}
	return err.Error()
}
