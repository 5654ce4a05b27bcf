package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"quoin.dev/server/internal/consensus/peerhttp"
)

// reply is what came back from one URL.
type reply struct {
	url string
	offer
	err error
}

// code returns the status of a rejection, or 0.
func (r reply) code() int { return peerhttp.Code(r.err) }

// silent reports whether no member has rejected the request.
func (r reply) silent() bool { return r.code() == 0 && !errors.Is(r.err, peerhttp.ErrStarting) }

// final reports whether it is useless to ask again.
func (r reply) final() bool {
	return r.code() == http.StatusConflict || errors.Is(r.err, peerhttp.ErrUnsupported)
}

// post sends the job's request. The caller must close the body.
func (j *job) post(ctx context.Context, url, path string) (io.ReadCloser, error) {
	body, err := json.Marshal(j.request)
	if err != nil {
		return nil, err
	}
	peers := peerhttp.Client{HTTP: j.Client, From: j.request.MemberID}
	response, err := peers.Open(ctx, peerhttp.Request{Method: http.MethodPost, URL: url, Path: path, Body: body})
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

// ask requests an offer from all peers at once. The replies of Damage.Peers come first. A leader's offer ends the wait for the others.
func (j *job) ask(ctx context.Context) []reply {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout(j.Timeout))
	defer cancel()
	urls := slices.Concat(j.damage.Peers, j.damage.Hints)
	replies := make([]reply, len(urls))
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() {
			r := &replies[i]
			body, err := j.post(ctx, url, offerPath)
			if r.url, r.err = url, err; err == nil {
				defer body.Close()
				r.err = json.NewDecoder(io.LimitReader(body, maxMessageBytes)).Decode(&r.offer)
			}
			if r.err == nil && r.Leads && j.failures[url] == 0 {
				cancel()
			}
		})
	}
	asking.Wait()
	return replies
}

// choose returns the best offer, if there is one. Among the peers that have failed least often it prefers the leader, which then
// keeps the entries that follow its database.
func (j *job) choose(replies []reply) (best reply, ok bool) {
	offers := slices.DeleteFunc(slices.Clone(replies), func(r reply) bool { return r.err != nil })
	if len(offers) == 0 {
		return reply{}, false
	}
	follows := func(r reply) int {
		if r.Leads {
			return 0
		}
		return 1
	}
	return slices.MinFunc(offers, func(a, b reply) int {
		return cmp.Or(cmp.Compare(j.failures[a.url], j.failures[b.url]), cmp.Compare(follows(a), follows(b)), cmp.Compare(b.Applied, a.Applied))
	}), true
}

// hopeless reports whether no peer will ever make an offer. A URL that only the flags have may be that of a former member, so it
// does not count unless it responds.
func (j *job) hopeless(replies []reply) bool {
	for i, r := range replies {
		if isHint := i >= len(j.damage.Peers) && len(j.damage.Peers) > 0; !r.final() && !(isHint && r.silent()) {
			return false
		}
	}
	return true
}

// allVotersWait reports whether every other voter is up, and has responded that it cannot help yet.
func (j *job) allVotersWait(replies []reply) bool {
	for _, urls := range j.damage.Voters {
		if !slices.ContainsFunc(replies, func(r reply) bool { return slices.Contains(urls, r.url) && !r.silent() && !r.final() }) {
			return false
		}
	}
	return len(j.damage.Voters) > 0
}

// describe lists why each peer has made no offer.
func describe(replies []reply) string {
	var reasons []string
	for _, r := range replies {
		if r.err != nil {
			reasons = append(reasons, fmt.Sprintf("%s: %v", r.url, r.err))
		}
	}
	return cmp.Or(strings.Join(reasons, "; "), "neither the files nor --initial-cluster name a peer")
}
