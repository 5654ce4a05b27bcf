package v2

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/proxy/internal/v2/store"
)

// member is a cluster member as v2 clients see it. Its client URLs are this server's, since members do not serve the v2 API.
type member struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
}

// urls returns the client URLs of this server and its replicas.
func (s *Server) urls(r *http.Request) []string {
	if len(s.Advertise) > 0 {
		return s.Advertise
	}
	if r.TLS != nil {
		return []string{"https://" + r.Host}
	}
	return []string{"http://" + r.Host}
}

func (s *Server) machines(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET", "HEAD") {
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = fmt.Fprint(w, strings.Join(s.urls(r), ", ")) // the client is gone if it fails
}

// members serves /v2/members and what is below it.
func (s *Server) members(w http.ResponseWriter, r *http.Request) {
	if !allow(w, r, "GET", "HEAD", "POST", "DELETE", "PUT") {
		return
	}
	id := strings.Trim(strings.TrimPrefix(r.URL.Path, "/v2/members"), "/")
	s.withClient(w, r, func(ctx context.Context, c *client.Client) error {
		switch r.Method {
		case http.MethodPost:
			if id != "" {
				return &httpError{http.StatusMethodNotAllowed, "cannot specify an ID when adding a member"}
			}
			return s.addMember(ctx, w, r, c)
		case http.MethodPut, http.MethodDelete:
			return s.changeMember(ctx, w, r, c, id)
		}
		return s.listMembers(ctx, w, r, c, id)
	})
}

func (s *Server) listMembers(ctx context.Context, w http.ResponseWriter, r *http.Request, c *client.Client, id string) error {
	list, err := c.MemberList(ctx)
	if err != nil {
		return err
	}
	s.setCluster(w.Header(), list.Header.GetClusterId())
	if id == "" {
		all := []member{}
		for _, m := range list.Members {
			all = append(all, s.member(r, m))
		}
		reply(w, http.StatusOK, map[string]any{"members": all})
		return nil
	}
	if id != "leader" {
		return &httpError{http.StatusNotFound, "Not found"}
	}
	at, err := memberStatus(ctx, c)
	if err != nil {
		return err
	}
	for _, m := range list.Members {
		if m.ID == at.Leader {
			reply(w, http.StatusOK, s.member(r, m))
			return nil
		}
	}
	return &httpError{http.StatusServiceUnavailable, "During election"}
}

func (s *Server) member(r *http.Request, m *pb.Member) member {
	return member{hex(m.ID), m.Name, m.PeerURLs, s.urls(r)}
}

// addresses are the body of a request that adds or changes a member.
type addresses struct {
	PeerURLs []string `json:"peerURLs"`
}

func (s *Server) addMember(ctx context.Context, w http.ResponseWriter, r *http.Request, c *client.Client) error {
	var a addresses
	if err := s.readJSON(w, r, &a); err != nil {
		return err
	}
	resp, err := c.MemberAdd(ctx, a.PeerURLs)
	if err != nil {
		return err
	}
	m := s.member(r, resp.Member)
	m.ClientURLs = []string{}
	reply(w, http.StatusCreated, m)
	return nil
}

func (s *Server) changeMember(ctx context.Context, w http.ResponseWriter, r *http.Request, c *client.Client, id string) error {
	if id == "" {
		return &httpError{http.StatusMethodNotAllowed, "Method Not Allowed"}
	}
	missing := &httpError{http.StatusNotFound, "No such member: " + id}
	n, err := strconv.ParseUint(id, 16, 64)
	if err != nil {
		return missing
	}
	if r.Method == http.MethodDelete {
		_, err = c.MemberRemove(ctx, n)
	} else {
		var a addresses
		if err := s.readJSON(w, r, &a); err != nil {
			return err
		}
		_, err = c.MemberUpdate(ctx, n, a.PeerURLs)
	}
	if rpctypes.Error(err) == rpctypes.ErrMemberNotFound {
		return missing
	}
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// httpError is an error outside of the store.
type httpError struct {
	status  int
	message string
}

func (e *httpError) Error() string { return e.message }

// withClient runs a cluster-level request as its user, and writes the error response if it fails.
func (s *Server) withClient(w http.ResponseWriter, r *http.Request, do func(context.Context, *client.Client) error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.RequestTimeout)
	defer cancel()
	no := s.users.do(r, func(a *account) *store.Error {
		err := do(ctx, a.client)
		if err == nil {
			return nil
		}
		if no := asError(store.Refusal(err)); no.LoggedOut {
			return no
		}
		known := (*httpError)(nil)
		if !errors.As(err, &known) {
			known = statusOf(err)
		}
		reply(w, known.status, map[string]string{"message": known.message})
		return nil
	})
	if no != nil && no.Code == store.Unauthorized {
		reply(w, http.StatusUnauthorized, map[string]string{"message": no.Cause})
	} else if no != nil {
		reply(w, http.StatusServiceUnavailable, map[string]string{"message": no.Cause})
	}
}

// statusOf converts a cluster error to an HTTP error.
func statusOf(err error) *httpError {
	if asError(store.Refusal(err)).Code == store.Unauthorized {
		return &httpError{http.StatusUnauthorized, "Insufficient credentials"}
	}
	known := rpctypes.Error(err)
	switch known {
	case rpctypes.ErrPeerURLExist, rpctypes.ErrMemberExist:
		return &httpError{http.StatusConflict, known.Error()}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return &httpError{http.StatusServiceUnavailable, err.Error()}
	}
	code := status.Code(err)
	if converted, ok := errors.AsType[rpctypes.EtcdError](known); ok {
		code = converted.Code()
	}
	switch code { // client-side validation errors have the code Unknown
	case codes.InvalidArgument, codes.FailedPrecondition, codes.NotFound, codes.Unknown:
		return &httpError{http.StatusBadRequest, known.Error()}
	}
	return &httpError{http.StatusServiceUnavailable, err.Error()}
}

// readJSON decodes a request body. It requires the JSON content type, because a web page can send other types without a CORS
// preflight.
func (s *Server) readJSON(w http.ResponseWriter, r *http.Request, into any) error {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return &httpError{http.StatusUnsupportedMediaType, fmt.Sprintf("Bad Content-Type %s, accept application/json", r.Header.Get("Content-Type"))}
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, s.MaxRequestBytes)).Decode(into); err != nil {
		return &httpError{http.StatusBadRequest, err.Error()}
	}
	return nil
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client is gone if it fails
}

// setCluster sets the cluster id header, and remembers the id for responses that lack one.
func (s *Server) setCluster(h http.Header, id uint64) {
	if id != 0 {
		s.cluster.Store(id)
		h.Set("X-Etcd-Cluster-Id", hex(id))
	}
}
