package peer

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"go.uber.org/zap"
)

// AddPeer starts connecting to a member, without blocking. For a known member it acts like UpdatePeer. If the URLs are invalid,
// it logs an error and changes nothing.
func (t *Transport) AddPeer(id uint64, urls []string) {
	parsed, err := parseURLs(urls)
	if err != nil {
		t.log.Error("failed to add a peer; correct its peer URLs with `quoinctl member update`",
			zap.String("remote-peer-id", formatID(id)), zap.Error(err))
		return
	}
	t.updateDirectory(func(d *directory) {
		if p := d.peers[id]; p != nil {
			p.urls.set(parsed)
			return
		}
		if r := d.remotes[id]; r != nil {
			r.cancel()
			delete(d.remotes, id)
		}
		p := newPeer(t, id, parsed)
		d.peers[id] = p
		p.start()
	})
}

// UpdatePeer changes the URLs of a member. Streams that are up stay up; the next dial uses the new URLs.
func (t *Transport) UpdatePeer(id uint64, urls []string) {
	parsed, err := parseURLs(urls)
	if err != nil {
		t.log.Error("failed to update a peer; correct its peer URLs with `quoinctl member update`",
			zap.String("remote-peer-id", formatID(id)), zap.Error(err))
		return
	}
	if p := t.directory.Load().peers[id]; p != nil {
		p.urls.set(parsed)
	}
}

// RemovePeer disconnects from a member. It does not wait for messages in flight, so it may be called while a received message is
// being processed.
func (t *Transport) RemovePeer(id uint64) {
	t.updateDirectory(func(d *directory) {
		if p := d.peers[id]; p != nil {
			p.cancel()
			delete(d.peers, id)
		}
		if r := d.remotes[id]; r != nil {
			r.cancel()
			delete(d.remotes, id)
		}
	})
	t.client.closeIdle()
}

// RemoveOthers disconnects from all members except those in keep, whose traffic is not interrupted.
func (t *Transport) RemoveOthers(keep []uint64) {
	t.updateDirectory(func(d *directory) {
		for id, p := range d.peers {
			if !slices.Contains(keep, id) {
				p.cancel()
				delete(d.peers, id)
			}
		}
		for id, r := range d.remotes {
			if !slices.Contains(keep, id) {
				r.cancel()
				delete(d.remotes, id)
			}
		}
	})
	t.client.closeIdle()
}

// AddRemote makes it possible to send to a member that the local membership does not contain yet. Known members stay as
// they are. At most 64 remotes are kept, since any sender of a request can become one.
func (t *Transport) AddRemote(id uint64, urls []string) {
	parsed, err := parseURLs(urls)
	if err != nil {
		t.log.Warn("failed to add a remote peer because its peer URLs are invalid",
			zap.String("remote-peer-id", formatID(id)), zap.Error(err))
		return
	}
	t.updateDirectory(func(d *directory) {
		if id == t.local || d.peers[id] != nil || d.remotes[id] != nil || len(d.remotes) >= maxRemotes {
			return
		}
		d.remotes[id] = newRemote(t, id, parsed)
		t.log.Info("added remote peer", zap.String("remote-peer-id", formatID(id)), zap.Strings("remote-peer-urls", urls))
	})
}

// route returns the URLs of a peer or remote, and a context that is cancelled when it is removed. ok is false if id is unknown.
func (t *Transport) route(id uint64) (ctx context.Context, urls *urlPicker, ok bool) {
	d := t.directory.Load()
	if p := d.peers[id]; p != nil {
		return p.ctx, p.urls, true
	}
	if r := d.remotes[id]; r != nil {
		return r.ctx, r.urls, true
	}
	return nil, nil, false
}

// addSender makes the sender of a checked request a remote when it is unknown and was not removed.
func (t *Transport) addSender(h http.Header, id uint64) {
	d := t.directory.Load()
	if id == 0 || d.peers[id] != nil || d.remotes[id] != nil || t.cfg.Raft.IsRemoved(id) {
		return
	}
	list := h.Get(headerPeerURLs)
	if list == "" || strings.Count(list, ",") >= maxRemoteURLs {
		return
	}
	t.AddRemote(id, strings.Split(list, ","))
}

// updateDirectory replaces the directory with a copy that f has modified. After Stop it does nothing. f must start goroutines
// with t.work.Go, because spawn takes the same lock.
func (t *Transport) updateDirectory(f func(*directory)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}
	d := t.directory.Load().clone()
	f(d)
	t.directory.Store(d)
}
