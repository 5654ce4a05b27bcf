package sim

import (
	"context"
	"errors"
	"net/http"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/errs"
	"quoin.dev/server/member"
)

// container is a process with --initial-cluster-state=auto. It handles SIGTERM and its removal as cmd/quoin does.
type container struct {
	*process
	pod     *pod
	audit   *audit
	sigterm chan struct{}
	// drained means that the member has decided to exit. abandoned means that SIGTERM arrived before it had started.
	drained, abandoned bool
}

func (c *container) main() {
	c.logger.Info("sim: starting a process")
	for c.runMember() {
		c.logger.Info("sim: restarting the member after its removal")
	}
	c.exit()
}

// runMember runs the member, and reports whether it stopped because it was removed.
func (c *container) runMember() (removed bool) {
	o := c.memberOptions(c.fail)
	var err error
	o.Auto, err = member.NewAutoCluster(o)
	must(err)
	port := &member.PeerPort{Auto: o.Auto}
	go (&http.Server{Handler: port, ErrorLog: zap.NewStdLog(c.logger)}).Serve(c.listen(peerPort))
	running := c.start(o)
	if running == nil {
		return false
	}
	port.Attach(running)
	c.member, c.pod.runningSince = running, time.Now()
	serving, stopServing := context.WithCancel(context.Background())
	go func() {
		if err := running.Arbiter.CompareFirst(serving); err != nil && serving.Err() == nil && !errors.Is(err, errs.ErrStopped) {
			c.fail(err)
		}
	}()
	go c.observe(serving, running)
	go func() {
		select {
		case <-running.Ready(): // it has its data again, and peers may rely on it before the next probe
			c.machine.impaired = false
		case <-serving.Done():
		}
	}()
	select {
	case <-running.Links.Removed():
		removed = true
	case <-c.sigterm:
		c.logger.Info("sim: received SIGTERM")
		o.Auto.Drain(context.Background())
		c.logger.Info("sim: stopping the member")
		c.drained, c.stopping = true, true
		c.audit.drained(c.pod)
	}
	stopServing()
	running.Stop()
	c.member, c.leads = nil, false
	c.closePort(peerPort)
	return removed
}

// start starts the member. It returns nil if that fails, or if SIGTERM arrives first.
func (c *container) start(o member.Options) *member.Member {
	started := make(chan *member.Member, 1)
	go func() {
		running, err := member.Start(o)
		if err != nil {
			c.fail(err)
		}
		started <- running
	}()
	select {
	case running := <-started:
		return running
	case <-c.sigterm:
		c.logger.Info("sim: received SIGTERM during the start")
		c.abandoned = true
		return nil
	}
}

// observe samples the member list and the safeguards. Unlike process.observe, it sends no requests.
func (c *container) observe(serving context.Context, running *member.Member) {
	for ; serving.Err() == nil; time.Sleep(sampleInterval) {
		s := running.Status()
		c.leads = s.Leader == running.ID
		c.audit.sawMembers(s.Applied, running.Topology.Members())
		c.checkSafeguards(s)
	}
}

func (p *process) exitsWithin(d time.Duration) bool {
	select {
	case <-p.exiting:
		return true
	case <-time.After(d):
		return false
	}
}
