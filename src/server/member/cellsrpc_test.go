package member_test

import (
	"testing"

	"google.golang.org/grpc"

	"quoin.dev/server/member"
	"quoin.dev/server/rpc"
)

// This test is external because rpc imports member.
func TestEveryCellOfTheTableChangesBehavior(t *testing.T) {
	t.Parallel()
	member.CheckEveryCell(t, func(m *member.Member) *grpc.Server {
		server, _ := rpc.NewServer(m, rpc.Options{MaxConcurrentStreams: 100})
		return server
	})
}
