package peerhttp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

const (
	// promotePath is followed by the member id in decimal, not in the usual hexadecimal.
	promotePath = "/members/promote/"
	// tokenHeader carries the client's token, as in etcd.
	tokenHeader = "Authorization"
	// userHeader carries the user of a client without a token, whose certificate the sender has verified. etcd ignores it.
	userHeader = "X-Quoin-User"
	// forwardsHeader is in every response of a member that always sends one of the two.
	forwardsHeader = "X-Quoin-Forwards-Credentials"
)

// errPromoteAtLeader means that an etcd leader has refused a promotion without a token.
var errPromoteAtLeader = errors.New("etcdserver: the leader refused a forwarded promotion, because etcd does not accept a client " +
	"certificate through another member; send the request to the leader, or log in with a password")

// Caller is the client for which a promotion is forwarded. At most one field is set.
type Caller struct {
	Token string
	User  string // from a client certificate
}

// Promote asks the leader to promote a learner, and returns the resulting members.
func (c Client) Promote(ctx context.Context, peerURL string, id uint64, caller Caller) ([]membership.Member, error) {
	request := Request{Method: http.MethodPost, URL: peerURL, Path: promotePath + strconv.FormatUint(id, 10), Header: http.Header{}}
	if caller.Token != "" {
		request.Header.Set(tokenHeader, caller.Token)
	} else if caller.User != "" {
		request.Header.Set(userHeader, url.QueryEscape(caller.User))
	}
	response, err := c.send(ctx, request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxJSONBytes))
	if err != nil {
		return nil, err
	}
	// etcd gives no reason for any of its refusals, but this one is certain.
	if response.StatusCode == http.StatusInternalServerError && caller.User != "" && response.Header.Get(forwardsHeader) == "" {
		return nil, errPromoteAtLeader
	}
	if response.StatusCode != http.StatusOK {
		return nil, promotionError(response.StatusCode, string(body))
	}
	var members []membership.Member
	if err := json.Unmarshal(body, &members); err != nil {
		return nil, fmt.Errorf("member: cannot decode the member list from %s: %w", peerURL, err)
	}
	return members, nil
}

// OmitsCredentials reports whether the member at a peer URL responds, and may forward a promotion without credentials. etcd does that
// for a client with a certificate, and the first release of quoin always.
func (c Client) OmitsCredentials(ctx context.Context, peerURL string) bool {
	response, err := c.send(ctx, Request{URL: peerURL, Path: promotePath})
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusMethodNotAllowed && response.Header.Get(forwardsHeader) == ""
}

// refusals are the errors that have a status code. The protocol tells those with the same code apart only by their text.
var refusals = []struct {
	err  error
	code int
}{
	{membership.ErrIDNotFound, http.StatusNotFound},
	{membership.ErrIDRemoved, http.StatusNotFound},
	{membership.ErrNotLearner, http.StatusPreconditionFailed},
	{errs.ErrLearnerNotReady, http.StatusPreconditionFailed},
	// etcd responds to the rest with status 500.
	{errs.ErrNotEnoughStarted, http.StatusPreconditionFailed},
	{auth.ErrUserEmpty, http.StatusUnauthorized},
	{auth.ErrInvalidAuthToken, http.StatusUnauthorized},
	{auth.ErrAuthOldRevision, http.StatusUnauthorized},
	{auth.ErrUserNotFound, http.StatusUnauthorized},
	{auth.ErrPermissionDenied, http.StatusForbidden},
}

// Refusals lists the errors of a promotion that a retry would not change.
func Refusals() []error {
	list := []error{errPromoteAtLeader}
	for _, r := range refusals {
		list = append(list, r.err)
	}
	return list
}

func statusOf(err error) int {
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return r.code
		}
	}
	return 0
}

// promotionError converts a failed response to an error.
func promotionError(code int, text string) error {
	for _, r := range refusals {
		if code == r.code && (code == http.StatusNotFound || strings.Contains(text, r.err.Error())) {
			return r.err
		}
	}
	return fmt.Errorf("member: the leader returned status %d: %s", code, strings.TrimSpace(text))
}

func (s *Server) servePromote(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(forwardsHeader, "true")
	if !allow(w, r, http.MethodPost) {
		return
	}
	w.Header().Set(membership.ClusterIDHeader, membership.FormatID(s.ClusterID))
	text := strings.TrimPrefix(r.URL.Path, promotePath)
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		http.Error(w, fmt.Sprintf("member %s not found in cluster", text), http.StatusNotFound)
		return
	}
	members, err := s.promoteFor(r, id)
	switch code := statusOf(err); {
	case err == nil:
		writeJSON(w, members)
	case code != 0:
		http.Error(w, err.Error(), code)
	default:
		http.Error(w, `{"message":"Internal Server Error"}`, http.StatusInternalServerError)
	}
}

// promoteFor promotes a learner if the request's credentials allow it.
func (s *Server) promoteFor(r *http.Request, id uint64) ([]membership.Member, error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.RequestTimeout)
	defer cancel()
	if s.AuthorizePromotion != nil {
		user, _ := url.QueryUnescape(r.Header.Get(userHeader)) // an invalid one counts as none
		if err := s.AuthorizePromotion(ctx, strings.TrimPrefix(r.Header.Get(tokenHeader), "Bearer "), user); err != nil {
			return nil, err
		}
	}
	return s.Promote(ctx, id)
}
