package embed

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/datadir"
)

// lockDirectory waits until no other process uses the data directory. The ports stay closed meanwhile: they would take connections
// from that process, and replace its socket files.
func (s *Server) lockDirectory(ctx context.Context) error {
	s.lock = &datadir.Lock{Config: s.cfg, Logger: s.logger, FS: vfs.OS(), WALFS: s.fs}
	if s.lock.TakeUnused() == nil {
		return nil
	}
	if !s.cfg.SocketReusePort {
		if err := s.checkPortsFree(); err != nil {
			return err
		}
	}
	return s.lock.Await(cmp.Or(ctx, context.Background()))
}

// checkPortsFree makes a process that was started twice by mistake fail at once, as etcd does.
func (s *Server) checkPortsFree() error {
	inherited := inheritedSockets{open: slices.Clone(s.inherited.open)}
	urls := slices.Concat(s.cfg.ListenPeerURLs, s.cfg.ListenClientURLs, s.cfg.ListenClientHTTPURLs, s.cfg.ListenMetricsURLs)
	for _, p := range listenAddrs(urls) {
		network, address := p.address()
		if network != "tcp" || inherited.take(network, address) != nil {
			continue
		}
		l, err := net.Listen(network, address)
		if err != nil {
			return fmt.Errorf("embed: listen on %s: %w", p.url.String(), err)
		}
		_ = l.Close()
	}
	return nil
}
