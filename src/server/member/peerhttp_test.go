package member

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/leasepb"

	"quoin.dev/storage/state/membership"
)

// FuzzPeerRequests checks that no request to the peer port causes a server error. It uses the wall clock, because all inputs share one
// member, and a bubble cannot span them.
func FuzzPeerRequests(f *testing.F) {
	renew, err := (&pb.LeaseKeepAliveRequest{ID: 1}).MarshalVT()
	if err != nil {
		f.Fatal(err)
	}
	ask, err := (&leasepb.LeaseInternalRequest{LeaseTimeToLiveRequest: &pb.LeaseTimeToLiveRequest{ID: 1, Keys: true}}).MarshalVT()
	if err != nil {
		f.Fatal(err)
	}
	m := startReady(f, wallClockConfig(f))
	cluster := membership.FormatID(m.ClusterID)
	f.Add(http.MethodPost, "/leases", "", renew)
	f.Add(http.MethodPost, "/leases/internal", "", ask)
	f.Add(http.MethodPost, "/leases/internal", "", []byte{})
	f.Add(http.MethodGet, "/members/hashkv", cluster, []byte(`{"revision":1}`))
	f.Add(http.MethodGet, "/members/hashkv", "1", []byte(`{"revision":-1}`))
	f.Add(http.MethodPost, "/members/promote/"+fmt.Sprint(m.ID), "", []byte{})
	f.Add(http.MethodPost, "/members/promote/x", "", []byte{})
	f.Add(http.MethodGet, "/members", "", []byte{})
	f.Add(http.MethodGet, "/version", "", []byte{})
	f.Add(http.MethodGet, "/downgrade/enabled", "", []byte{})
	handler := m.PeerHandler()
	f.Fuzz(func(t *testing.T, method, path, clusterID string, body []byte) {
		if strings.HasPrefix(path, "/raft") { // has its own fuzz targets
			return
		}
		r := (&http.Request{Method: method, URL: &url.URL{Path: path}, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body))}).WithContext(t.Context())
		r.Header.Set(membership.ClusterIDHeader, clusterID)
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, r)
		if response.Code >= http.StatusInternalServerError {
			t.Errorf("%s %q with %q: %d %s", method, path, body, response.Code, response.Body)
		}
	})
}
