package watches

import (
	"runtime"
	"sync"
	"time"
)

// stuckAfter is how long streams may be queued without any worker taking one before another worker starts.
const stuckAfter = 2 * time.Millisecond

// workers is a pool that runs the streams with pending work. A few workers serve any number of clients, so an event for ten
// thousand streams does not wake ten thousand goroutines, each with a stack large enough for gRPC. A worker blocks while its
// client does not read, and another worker replaces it meanwhile.
type workers struct {
	mu         sync.Mutex
	work       sync.Cond // signaled when a stream is queued for an idle worker
	queue      []*stream
	head       int // queue[head:] is pending
	total      int // workers
	idle       int
	taken      uint64 // streams that left the queue
	monitoring bool   // a timer checks whether all workers are blocked
	maxIdle    int    // bounds idle
	closed     bool
}

func (p *workers) init() {
	p.work.L = &p.mu
	p.maxIdle = runtime.GOMAXPROCS(0)
}

// add queues streams for the workers.
func (p *workers) add(streams ...*stream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range streams {
		p.push(s)
	}
}

func (p *workers) push(s *stream) {
	if p.head > len(p.queue)/2 && len(p.queue) == cap(p.queue) {
		n := copy(p.queue, p.queue[p.head:])
		clear(p.queue[n:])
		p.queue, p.head = p.queue[:n], 0
	}
	p.queue = append(p.queue, s)
	switch {
	case p.idle > 0:
		p.idle-- // claim the worker now, so that the next push does not count on it
		p.work.Signal()
	case p.total < p.maxIdle:
		p.start()
	case !p.monitoring:
		p.monitoring = true
		p.monitor()
	}
}

// start starts another worker; p.mu is held.
func (p *workers) start() {
	p.total++
	go p.run()
}

// monitor starts another worker whenever the queue has not moved for stuckAfter, until the queue is empty; p.mu is held.
func (p *workers) monitor() {
	before := p.taken
	time.AfterFunc(stuckAfter, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.head == len(p.queue) {
			p.monitoring = false
			return
		}
		if p.taken == before {
			p.start()
		}
		p.monitor()
	})
}

func (p *workers) run() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		for p.head == len(p.queue) {
			if p.closed || p.idle >= p.maxIdle {
				p.total--
				return
			}
			p.idle++
			p.work.Wait()
		}
		s := p.queue[p.head]
		p.queue[p.head] = nil
		if p.head++; p.head == len(p.queue) {
			p.queue, p.head = p.queue[:0], 0
		}
		p.taken++
		p.mu.Unlock()
		s.run()
		p.mu.Lock()
	}
}

// close stops the workers once the queue is empty.
func (p *workers) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed, p.idle = true, 0
	p.work.Broadcast()
}
