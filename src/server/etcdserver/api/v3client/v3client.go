// Package v3client creates in-process clients for a member that was started with embed.StartEtcd.
package v3client

import (
	"quoin.dev/client"

	"quoin.dev/server/embed"
)

// New returns a client of this member. Its requests block until the member serves clients, and fail once it has stopped. If
// authentication is on, the client must authenticate like any other. The caller must close it.
func New(s *embed.EtcdServer) *client.Client {
	c, err := s.Client()
	if err != nil {
		panic("v3client: " + err.Error()) // unreachable: the client configuration is constant
	}
	return c
}
