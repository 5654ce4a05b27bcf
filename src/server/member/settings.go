package member

import (
	"path/filepath"

	"quoin.dev/server/config"
	"quoin.dev/server/internal/base/health"
)

// Settings returns the settings that were given or differ from their defaults, by flag name. The values include secrets.
func (m *Member) Settings() map[string]string { return m.cfg.Changed() }

func (m *Member) setup() health.Setup {
	s := health.Setup{Automatic: m.cfg.Cluster.InitialClusterState == config.ClusterStateAuto, PeerURLs: m.addresses.MovedTo()}
	if s.Moved = s.PeerURLs != nil; s.Moved {
		s.ClientURLs = config.Strings(m.cfg.Cluster.AdvertiseClientURLs)
	}
	s.DataDir, _ = filepath.Abs(m.cfg.DataDir) // without it, the advice has a placeholder
	if m.cfg.WALDir != "" {
		s.WALDir, _ = filepath.Abs(m.cfg.WALDir)
	}
	return s
}
