package watches

import (
	"context"
	"errors"
	"io"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
)

// vanishingClient asks for one watch and is gone before the response.
type vanishingClient struct {
	pb.Watch_WatchServer
	ctx   context.Context
	asked bool
}

func (c *vanishingClient) Context() context.Context     { return c.ctx }
func (c *vanishingClient) Send(*pb.WatchResponse) error { return io.ErrClosedPipe }

func (c *vanishingClient) Recv() (*pb.WatchRequest, error) {
	if c.asked {
		<-c.ctx.Done()
		return nil, c.ctx.Err()
	}
	c.asked = true
	return source{key: "k"}.request(0, true), nil
}

func TestClientThatLeavesBeforeItsWatchIsCreated(t *testing.T) {
	s := newSetup(t, nil, nil)
	if err := s.server.Watch(&vanishingClient{ctx: t.Context()}); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("the stream ended with %v", err)
	}
	if watchers, feeds := s.server.Count(); watchers != 0 || feeds != 0 {
		t.Errorf("%d watchers and %d feeds are left", watchers, feeds)
	}
}
