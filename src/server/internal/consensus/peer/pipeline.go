package peer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/storage/raftwire"
)

// pipeline posts single messages to a member that has no stream up. Its workers start with the first message.
type pipeline struct {
	t     *Transport
	ctx   context.Context
	id    uint64
	urls  *urlPicker
	log   *zap.Logger
	queue *queue
	start sync.Once
}

func newPipeline(t *Transport, ctx context.Context, id uint64, urls *urlPicker, log *zap.Logger) *pipeline {
	return &pipeline{t: t, ctx: ctx, id: id, urls: urls, log: log, queue: newQueue(pipelineQueueLen, t.cfg.QueueBytes)}
}

func (p *pipeline) offer(m *raftpb.Message) offerResult {
	p.start.Do(func() {
		for range pipelineWorkers {
			p.t.spawn(p.run)
		}
	})
	return p.queue.offer(m)
}

func (p *pipeline) run() {
	for {
		select {
		case m := <-p.queue.messages:
			p.queue.taken(m)
			if err := p.post(m); err != nil && p.ctx.Err() == nil {
				p.dropped()
				if unconnected := new(dialError); errors.As(err, &unconnected) {
					p.t.notSent(m)
				}
				p.log.Debug("failed to send a raft message to a peer", zap.Stringer("message-type", m.GetType()), zap.Error(err))
			}
		case <-p.ctx.Done():
			return
		}
	}
}

// dropped accounts for a lost message.
func (p *pipeline) dropped() {
	p.t.observer.SendFailed(p.id)
	p.t.cfg.Raft.ReportUnreachable(p.id)
}

func (p *pipeline) post(m *raftpb.Message) error {
	data := raftwire.AppendMessage(make([]byte, 0, raftwire.SizeMessage(m)), m)
	c := p.t.cfg
	ctx, cancel := context.WithTimeout(p.ctx, c.DialTimeout+c.WriteTimeout+c.ReadTimeout)
	defer cancel()
	base := p.urls.current()
	req := p.t.client.request(ctx, http.MethodPost, base, pathRaft, bytes.NewReader(data))
	req.Header.Set("Content-Type", "application/protobuf")
	if err := p.t.do(p.t.client.posts, req, p.id); err != nil {
		p.urls.failed(base)
		return err
	}
	p.t.observer.Sent(p.id, len(data))
	return nil
}

// do sends a POST request to member id and returns nil if it was accepted. Status 403 means that the local member was removed.
func (t *Transport) do(over *RoundTripper, req *http.Request, id uint64) error {
	res, err := over.RoundTrip(req)
	if err != nil {
		return err
	}
	switch res.StatusCode {
	case http.StatusNoContent, http.StatusOK:
		// Reading to the end lets the connection be used again.
		_, err := io.Copy(io.Discard, io.LimitReader(res.Body, maxReplyBytes))
		return errors.Join(err, res.Body.Close())
	case http.StatusForbidden:
		err = responseError(res)
		t.memberRemoved(id)
		return err
	default:
		return responseError(res)
	}
}
