package embed

import (
	"slices"
	"time"

	"quoin.dev/pkg/types"

	"quoin.dev/server/config"
)

// ServerConfig is a copy of the settings that programs commonly read from a running member. Etcd.Config has all of them.
type ServerConfig struct {
	Name    string
	DataDir string
	// ClientURLs and PeerURLs are the advertised URLs.
	ClientURLs, PeerURLs types.URLs

	requestTimeout, electionTimeout time.Duration
}

func newServerConfig(c *config.Config) *ServerConfig {
	return &ServerConfig{
		Name: c.Name, DataDir: c.DataDir,
		ClientURLs: slices.Clone(c.Cluster.AdvertiseClientURLs), PeerURLs: slices.Clone(c.Cluster.InitialAdvertisePeerURLs),
		requestTimeout: c.RequestTimeout(), electionTimeout: c.Raft.ElectionTimeout,
	}
}

// ReqTimeout is EtcdServer.RequestTimeout.
func (c *ServerConfig) ReqTimeout() time.Duration { return c.requestTimeout }

// ElectionTimeout is how long a follower waits for its leader before it campaigns.
func (c *ServerConfig) ElectionTimeout() time.Duration { return c.electionTimeout }
