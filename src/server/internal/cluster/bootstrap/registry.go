package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/client"
	"quoin.dev/pkg/clusterurl"

	"quoin.dev/pkg/sleep"
	"quoin.dev/storage/state/membership"
)

// Errors from discovery through a registry. They are returned wrapped, with advice for the operator.
var (
	ErrSizeNotFound = errors.New("discovery: size key not found")
	ErrBadSize      = errors.New("discovery: size key is bad")
	ErrFull         = errors.New("discovery: cluster is full")
	// ErrTaken means that another member registered with the same name or the same peer URLs.
	ErrTaken = errors.New("discovery: duplicate member registration")
)

// Registry is another cluster with which the initial members register. It uses these keys:
//
//	/_etcd/registry/TOKEN/_config/size       the size of the new cluster, written by its operator
//	/_etcd/registry/TOKEN/members/ID         "name=URL,name=URL" of the member with this ID (hexadecimal)
//
// The first members to register form the cluster.
type Registry struct {
	Token string
	// RequestTimeout bounds one request.
	RequestTimeout time.Duration
	// RetryPause is the initial backoff after a failed request. It doubles up to retryPauseMax. 0 means one second.
	RetryPause time.Duration
	Client     *client.Client
	Logger     *zap.Logger // may be nil
}

const retryPauseMax = time.Minute

func (r Registry) sizeKey() string           { return "/_etcd/registry/" + r.Token + "/_config/size" }
func (r Registry) membersKey() string        { return "/_etcd/registry/" + r.Token + "/members/" }
func (r Registry) memberKey(s string) string { return r.membersKey() + s }

// Founders registers this member, waits for all initial members to register, and returns them in --initial-cluster format. It
// retries an unavailable registry until ctx is done. The error is one of the four above, the context's error, or a permanent error
// from the registry.
func (r Registry) Founders(ctx context.Context, self Self) (string, error) {
	size, err := retry(ctx, r, "get the cluster size", r.size)
	if err != nil {
		return "", err
	}
	id := membership.FormatID(membership.FoundingID(self.PeerURLs, r.Token))
	present, err := retry(ctx, r, "list the registered members", r.members)
	if err != nil {
		return "", err
	}
	if err := present.admits(id, size); err != nil {
		return "", r.explain(err)
	}
	if _, err := retry(ctx, r, "register this member", func(ctx context.Context) (struct{}, error) {
		return struct{}{}, r.register(ctx, id, self)
	}); err != nil {
		return "", err
	}
	return r.await(ctx, id, size)
}

// await returns the initial members once all have registered.
func (r Registry) await(ctx context.Context, id string, size int) (string, error) {
	for {
		present, err := retry(ctx, r, "list the registered members", r.members)
		if err != nil {
			return "", err
		}
		if err := present.admits(id, size); err != nil {
			return "", r.explain(err)
		}
		if len(present.entries) >= size {
			return r.founders(present.entries[:size])
		}
		logger(r.Logger).Info("waiting for peers from discovery service", zap.String("discovery-token", r.Token),
			zap.Int("cluster-size", size), zap.Int("found-peers", len(present.entries)))
		if err := r.waitForChange(ctx, present.revision); err != nil {
			return "", err
		}
	}
}

// size reads how many members the cluster will have.
func (r Registry) size(ctx context.Context) (int, error) {
	response, err := r.Client.Get(ctx, r.sizeKey())
	if err != nil {
		return 0, err
	}
	if len(response.Kvs) == 0 {
		return 0, fmt.Errorf("%w: write the cluster size to the key %s", ErrSizeNotFound, r.sizeKey())
	}
	size, err := strconv.Atoi(string(response.Kvs[0].Value))
	if err != nil || size <= 0 {
		return 0, fmt.Errorf("%w: key %s has the value %q, expected the cluster size", ErrBadSize, r.sizeKey(), response.Kvs[0].Value)
	}
	return size, nil
}

// registration is one member's entry in the registry. name is parsed from text.
type registration struct{ id, name, text string }

// registrations lists the members in registration order, as of a revision.
type registrations struct {
	entries  []registration
	revision int64
}

// members lists the registered members. It skips invalid entries.
func (r Registry) members(ctx context.Context) (registrations, error) {
	response, err := r.Client.Get(ctx, r.membersKey(), client.WithPrefix(), client.WithSort(client.SortByCreateRevision, client.SortAscend))
	if err != nil {
		return registrations{}, err
	}
	list := registrations{revision: response.Header.Revision}
	for _, kv := range response.Kvs {
		if one, ok := r.parseRegistration(kv.Key, kv.Value); ok {
			list.entries = append(list.entries, one)
		}
	}
	return list, nil
}

// parseRegistration parses one registry entry.
func (r Registry) parseRegistration(key, text []byte) (registration, bool) {
	founder, err := clusterurl.ParseFounders(string(text))
	if err != nil || len(founder) != 1 {
		logger(r.Logger).Warn("invalid peer info returned from discovery service", zap.ByteString("member-key", key), zap.ByteString("member-info", text))
		return registration{}, false
	}
	return registration{strings.TrimPrefix(string(key), r.membersKey()), founder.Names()[0], string(text)}, true
}

// admits returns ErrFull unless the member is, or can still become, one of the first size members.
func (l registrations) admits(id string, size int) error {
	for i, one := range l.entries {
		if i >= size {
			return ErrFull
		}
		if one.id == id {
			return nil
		}
	}
	if len(l.entries) >= size {
		return ErrFull
	}
	return nil
}

// register writes this member's entry unless it exists. It does not overwrite another member with the same URLs, which happens
// when both advertise localhost.
func (r Registry) register(ctx context.Context, id string, self Self) error {
	key, text := r.memberKey(id), self.Name+"="+strings.Join(self.PeerURLs, ","+self.Name+"=")
	response, err := r.Client.Txn(ctx).
		If(client.Compare(client.CreateRevision(key), "=", 0)).
		Then(client.OpPut(key, text)).
		Else(client.OpGet(key)).
		Commit()
	if err != nil {
		return err
	}
	if response.Succeeded {
		logger(r.Logger).Info("registered this member with the discovery service",
			zap.String("member-key", key), zap.String("member-info", text))
		return nil
	}
	if kvs := response.Responses[0].GetResponseRange().GetKvs(); len(kvs) > 0 && string(kvs[0].Value) != text {
		return fmt.Errorf("%w: key %s has the value %q, but this member is %q; use different --initial-advertise-peer-urls on each "+
			"member, or a new discovery token if this member was renamed", ErrTaken, key, kvs[0].Value, text)
	}
	return nil
}

// founders joins the registrations, which must have distinct names.
func (r Registry) founders(first []registration) (string, error) {
	names := map[string]bool{}
	texts := make([]string, len(first))
	for i, one := range first {
		texts[i] = strings.Trim(one.text, ", \t\r\n") // a stray comma is valid only at the ends of the list
		if names[one.name] {
			return "", fmt.Errorf("%w: two members are named %q; use a different --name on each member, and a new discovery token",
				ErrTaken, one.name)
		}
		names[one.name] = true
	}
	return strings.Join(texts, ","), nil
}

func (r Registry) explain(err error) error {
	return fmt.Errorf("%w: the cluster size in %s is reached; "+
		"use a new discovery token for each cluster, or add this member to the running cluster with `quoinctl member add`", err, r.sizeKey())
}

// waitForChange returns when the member list has changed after the given revision, or may have.
func (r Registry) waitForChange(ctx context.Context, after int64) error {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	changes := r.Client.Watch(watching, r.membersKey(), client.WithPrefix(), client.WithRev(after+1))
	select {
	case change, ok := <-changes:
		if ok && change.Err() == nil {
			return nil
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	return sleep.For(ctx, r.firstPause()) // the watch failed: back off before listing again
}

func (r Registry) firstPause() time.Duration {
	if r.RetryPause == 0 {
		return time.Second
	}
	return r.RetryPause
}

// retry calls ask until it succeeds or fails permanently.
func retry[T any](ctx context.Context, r Registry, what string, ask func(context.Context) (T, error)) (T, error) {
	wait := r.firstPause()
	for {
		once, cancel := context.WithTimeout(ctx, r.RequestTimeout)
		answer, err := ask(once)
		cancel()
		if err == nil || !isTransient(err) || ctx.Err() != nil {
			return answer, err
		}
		logger(r.Logger).Warn("retry connecting to discovery service", zap.String("question", what), zap.Duration("backoff", wait), zap.Error(err))
		if err := sleep.For(ctx, wait); err != nil {
			return answer, err
		}
		wait = min(2*wait, retryPauseMax)
	}
}

// isTransient reports whether a retry might succeed.
func isTransient(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted:
		return true
	}
	return false
}
