package backup

import (
	"syscall"
	"time"
)

const maxFaultDuration = 2500 * time.Millisecond

// injectFaults takes the tool, the cluster and the object store in turn. The others may fail at the same time.
func (r *faultRun) injectFaults(duration time.Duration) {
	faults := []func() (name string, undo func()){r.toolFault, r.memberFault}
	if r.to.server != nil {
		faults = append(faults, r.storeFault)
	}
	sleep := func() { time.Sleep(time.Duration(r.faultRand.Int64N(int64(maxFaultDuration)))) }
	for turn, end := 0, time.Now().Add(duration); turn < len(faults) || time.Now().Before(end); turn++ {
		sleep()
		var undos []func()
		for i, fault := range faults {
			if i == turn%len(faults) || r.faultRand.IntN(5) == 0 {
				name, undo := fault()
				r.counts[name]++
				undos = append(undos, undo)
			}
		}
		sleep()
		for _, undo := range undos {
			undo()
		}
		r.checkVerifications()
	}
}

func (r *faultRun) toolFault() (string, func()) {
	switch r.faultRand.IntN(4) {
	case 0:
		r.tool.signal(syscall.SIGSTOP)
		return "tool paused", func() { r.tool.signal(syscall.SIGCONT) }
	case 1:
		if r.second == nil {
			r.second = r.to.run(r.flags...)
			return "second tool started", func() {}
		}
		r.tool.kill()
		r.tool, r.second = r.second, nil
		return "tool killed", func() {}
	}
	r.tool.kill()
	return "tool killed", r.tool.start
}

func (r *faultRun) memberFault() (string, func()) {
	m := pick(r.faultRand, r.cluster.Members)
	switch r.faultRand.IntN(8) {
	case 0:
		for _, m := range r.cluster.Members {
			m.Kill(r.t)
		}
		return "cluster killed", func() { r.cluster.Start(r.t, m.Kind, m.Kind, m.Kind) }
	case 1, 2:
		m.Signal(r.t, syscall.SIGSTOP)
		return "member paused", func() { m.Signal(r.t, syscall.SIGCONT) }
	}
	m.Kill(r.t)
	return "member killed", func() { m.Start(r.t, m.Kind) }
}

func (r *faultRun) storeFault() (string, func()) {
	s := r.to.server
	if r.faultRand.IntN(4) == 0 {
		s.signal(syscall.SIGSTOP)
		return "store paused", func() { s.signal(syscall.SIGCONT) }
	}
	s.kill()
	return "store killed", func() {
		s.start()
		r.to.awaitServer()
	}
}
