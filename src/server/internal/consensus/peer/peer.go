package peer

import (
	"context"
	"errors"
	"net/url"

	"go.uber.org/zap"

	"go.etcd.io/raft/v3/raftpb"
)

// peer is another member of the cluster. It has two streams in each direction, a pipeline, and queues of received messages.
type peer struct {
	t      *Transport
	id     uint64
	urls   *urlPicker
	log    *zap.Logger
	status *linkStatus

	ctx    context.Context // ends when the peer is removed or the transport stops
	cancel context.CancelFunc

	appWriter     *streamWriter
	messageWriter *streamWriter
	pipeline      *pipeline
	prober        *prober

	received  *queue
	proposals *queue // a separate queue, since a proposal may block until there is a leader
}

func newPeer(t *Transport, id uint64, urls []*url.URL) *peer {
	p := &peer{
		t: t, id: id, urls: &urlPicker{urls: urls},
		log:       t.log.With(zap.String("remote-peer-id", formatID(id))),
		received:  newQueue(receiveQueueLen, t.cfg.QueueBytes),
		proposals: newQueue(receiveQueueLen, t.cfg.QueueBytes),
	}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	p.status = &linkStatus{id: id, log: p.log, observer: t.observer}
	p.appWriter = newStreamWriter(p, streamApp)
	p.messageWriter = newStreamWriter(p, streamMessage)
	p.pipeline = newPipeline(t, p.ctx, id, p.urls, p.log)
	p.prober = newProber(p)
	return p
}

// start runs the peer's goroutines. The transport's mutex is held.
func (p *peer) start() {
	for _, run := range []func(){
		p.appWriter.run, p.messageWriter.run,
		newStreamReader(p, streamApp).run, newStreamReader(p, streamMessage).run,
		func() { p.process(p.received) }, func() { p.process(p.proposals) },
		p.prober.run,
	} {
		p.t.work.Go(run)
	}
	p.log.Info("started remote peer")
}

// send queues m on the best available path. If that queue is full, it drops m, since another path would reorder messages.
func (p *peer) send(m *raftpb.Message) {
	result := offerClosed
	if m.GetType() == raftpb.MsgApp {
		result = p.appWriter.offer(m)
	}
	if result == offerClosed {
		result = p.messageWriter.offer(m)
	}
	if result == offerClosed {
		result = p.pipeline.offer(m)
	}
	if result == offerFull {
		p.dropped(m)
	}
}

// dropped reports a message that was dropped because its queue was full.
func (p *peer) dropped(m *raftpb.Message) {
	p.pipeline.dropped()
	p.t.notSent(m)
	p.log.Debug("dropped a raft message because the send queue is full", zap.Stringer("message-type", m.GetType()))
}

// deliver queues a message received from a stream. It drops the message rather than block: raft retransmits, whereas a blocked
// reader would make the link time out.
func (p *peer) deliver(m *raftpb.Message) {
	if err := checkReceived(m, p.t.local); err != nil {
		p.t.observer.ReceiveFailed(p.id)
		p.log.Warn("dropped an invalid raft message from a peer", zap.Error(err))
		return
	}
	if p.t.cfg.ProcessNeverBlocks {
		p.processOne(m)
		return
	}
	queue := p.received
	if m.GetType() == raftpb.MsgProp {
		queue = p.proposals
	}
	if queue.offer(m) == offerFull {
		p.t.observer.ReceiveFailed(p.id)
		p.log.Warn("dropped a raft message because the receive queue is full; this member is overloaded",
			zap.Stringer("message-type", m.GetType()))
	}
}

func (p *peer) process(q *queue) {
	for {
		select {
		case m := <-q.messages:
			q.taken(m)
			p.processOne(m)
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *peer) processOne(m *raftpb.Message) {
	if err := p.t.cfg.Raft.Process(p.ctx, m); err != nil && !errors.Is(err, context.Canceled) {
		p.log.Warn("raft rejected a message from a peer", zap.Stringer("message-type", m.GetType()), zap.Error(err))
	}
}

// remote is a member known only from its requests; it can be answered over the pipeline and sent a snapshot.
type remote struct {
	*pipeline
	cancel context.CancelFunc
}

func newRemote(t *Transport, id uint64, urls []*url.URL) *remote {
	ctx, cancel := context.WithCancel(t.ctx)
	log := t.log.With(zap.String("remote-peer-id", formatID(id)))
	return &remote{newPipeline(t, ctx, id, &urlPicker{urls: urls}, log), cancel}
}

func (r *remote) send(m *raftpb.Message) {
	if r.offer(m) == offerFull {
		r.dropped()
		r.t.notSent(m)
	}
}
