package greedy

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
)

// gatewayRanges returns a client that reads a range as JSON over HTTP/1.1.
func gatewayRanges(read func(Store) *pb.RangeRequest) func(*run) attempt {
	return func(r *run) attempt {
		keys, encode := read(r.Store), base64.StdEncoding.EncodeToString
		body := fmt.Sprintf(`{"key":%q,"range_end":%q}`, encode(keys.Key), encode(keys.RangeEnd))
		transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
		return func(ctx context.Context) (outcome, error) {
			err := r.readJSON(ctx, transport, body)
			return classify(err), err
		}
	}
}

func (r *run) readJSON(ctx context.Context, transport http.RoundTripper, body string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+r.Endpoint+"/v3/kv/range", strings.NewReader(body))
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		_, err = io.Copy(&r.tally, response.Body)
		return err
	}
	var failure struct {
		Code    codes.Code
		Message string
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxKeptBytes)).Decode(&failure); err != nil || failure.Code == codes.OK {
		return status.Error(codes.Unknown, response.Status)
	}
	return status.Error(failure.Code, failure.Message)
}

// leaker opens a connection and holds it until the server closes it. Connections alternate between gRPC and HTTP/1.1.
func (r *run) leaker() attempt {
	const emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	greetings := []string{http2.ClientPreface + emptySettings, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"}
	var opened atomic.Uint64
	return func(ctx context.Context) (outcome, error) {
		socket, err := new(net.Dialer).DialContext(ctx, "tcp", r.Endpoint)
		if err != nil {
			return dropped, err
		}
		defer socket.Close()
		defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
		buffer := make([]byte, 256)
		_, err = io.WriteString(socket, greetings[opened.Add(1)%2])
		if err == nil {
			_, err = socket.Read(buffer)
		}
		if err == nil {
			r.tally.stalled.Add(1)
		}
		for err == nil {
			_, err = socket.Read(buffer)
		}
		return dropped, err
	}
}
