package peerhttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/leasepb"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/lease"
)

const (
	leasesPath         = "/leases"
	leasesInternalPath = "/leases/internal"
	protobufType       = "application/protobuf"
	// leaseResponseBytes bounds a response, which may list many keys.
	leaseResponseBytes = 256 << 20
)

// vtMessage is a message with generated marshalling.
type vtMessage interface {
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
}

// handleLeases registers the lease requests that followers forward to the leader.
func (s *Server) handleLeases(mux *http.ServeMux) {
	mux.HandleFunc(leasesPath, s.leaseHandler(func() vtMessage { return new(pb.LeaseKeepAliveRequest) },
		func(ctx context.Context, in vtMessage) (vtMessage, error) {
			id := in.(*pb.LeaseKeepAliveRequest).ID
			ttl, err := s.Renew(ctx, lease.ID(id))
			return &pb.LeaseKeepAliveResponse{ID: id, TTL: ttl}, err
		}))
	mux.HandleFunc(leasesInternalPath, s.leaseHandler(func() vtMessage { return new(leasepb.LeaseInternalRequest) },
		func(ctx context.Context, in vtMessage) (vtMessage, error) {
			r := in.(*leasepb.LeaseInternalRequest).LeaseTimeToLiveRequest
			if r == nil {
				r = new(pb.LeaseTimeToLiveRequest)
			}
			response, err := s.TimeToLive(ctx, r)
			if response != nil {
				response.Header = new(pb.ResponseHeader)
			}
			return &leasepb.LeaseInternalResponse{LeaseTimeToLiveResponse: response}, err
		}))
}

// leaseHandler decodes a request, calls serve and encodes its response or error.
func (s *Server) leaseHandler(request func() vtMessage, serve func(context.Context, vtMessage) (vtMessage, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, smallBodyBytes))
		var tooLarge *http.MaxBytesError
		switch {
		case errors.As(err, &tooLarge):
			http.Error(w, "request body too large", http.StatusRequestEntityTooLarge)
			return
		case err != nil:
			http.Error(w, "error reading body", http.StatusBadRequest)
			return
		}
		in := request()
		if err := in.UnmarshalVT(body); err != nil {
			http.Error(w, "error unmarshalling request", http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), s.RequestTimeout)
		defer cancel()
		response, err := serve(ctx, in)
		switch {
		case errors.Is(err, lease.ErrNotFound):
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, errs.ErrTimeout):
			http.Error(w, "waiting for node to catch up its applied index has timed out", http.StatusRequestTimeout)
			return
		case err != nil:
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		encoded, err := response.MarshalVT()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", protobufType)
		_, _ = w.Write(encoded)
	}
}

// Renew asks the leader to renew a lease, and returns its TTL.
func (c Client) Renew(ctx context.Context, peerURL string, id lease.ID) (int64, error) {
	response := new(pb.LeaseKeepAliveResponse)
	err := c.post(ctx, peerURL+leasesPath, &pb.LeaseKeepAliveRequest{ID: int64(id)}, response)
	return response.TTL, err
}

// TimeToLive asks the leader for the remaining time of a lease.
func (c Client) TimeToLive(ctx context.Context, peerURL string, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	response := new(leasepb.LeaseInternalResponse)
	err := c.post(ctx, peerURL+leasesInternalPath, &leasepb.LeaseInternalRequest{LeaseTimeToLiveRequest: r}, response)
	if err != nil {
		return nil, err
	}
	if response.LeaseTimeToLiveResponse == nil {
		return nil, fmt.Errorf("member: empty response from %s", peerURL)
	}
	response.LeaseTimeToLiveResponse.Header = nil
	return response.LeaseTimeToLiveResponse, nil
}

func (c Client) post(ctx context.Context, url string, in, out vtMessage) error {
	body, err := in.MarshalVT()
	if err != nil {
		return err
	}
	response, err := c.send(ctx, Request{Method: http.MethodPost, URL: url, Header: http.Header{"Content-Type": {protobufType}}, Body: body})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, leaseResponseBytes))
	switch {
	case err != nil:
		return err
	case response.StatusCode == http.StatusNotFound && bytes.Contains(body, []byte(lease.ErrNotFound.Error())): // not a proxy's
		return lease.ErrNotFound
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("member: %s: %s", response.Status, bytes.TrimSpace(body))
	}
	return out.UnmarshalVT(body)
}
