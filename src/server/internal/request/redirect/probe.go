package redirect

import "time"

// probe is the state of a Monitor's linearizable reads, of which one runs at a time.
type probe struct {
	result    chan error // nil unless a read is in progress
	started   time.Time  // of the last read
	term      uint64     // at the last step
	responses uint64     // Reads.Responses at the start of the read

	// A read that times out is repeated, and keeps these two.
	asked    time.Time // since when the current leader could have responded
	answered time.Time // zero until a leader has

	proven time.Time // the start of the last read that succeeded
}

// stepProbe advances the probe while there is a leader. It returns the fields of evidence that have the same names.
func (m *Monitor) stepProbe(now time.Time) (unanswered, unapplied time.Duration) {
	p := &m.probe
	if term := m.Node.Term(); term != p.term {
		p.term, p.asked = term, now
	}
	select {
	case err := <-p.result:
		if err == nil {
			p.result, p.proven = nil, p.started
			break
		}
		if m.Reads.Responses() == p.responses {
			p.answered = time.Time{}
		}
		m.startProbe(now)
	default:
	}
	if p.result == nil {
		if m.recovering() || now.Sub(p.started) >= m.Config.Raft.ElectionTimeout {
			p.asked, p.answered = now, time.Time{}
			m.startProbe(now)
		}
		return 0, 0
	}
	if p.answered.IsZero() && m.Reads.Responses() != p.responses {
		p.answered = now
	}
	if p.answered.IsZero() {
		return now.Sub(p.asked), 0
	}
	return 0, now.Sub(p.answered)
}

func (m *Monitor) startProbe(now time.Time) {
	result := make(chan error, 1)
	m.probe.result, m.probe.started, m.probe.responses = result, now, m.Reads.Responses()
	m.Stopper.Go(func() { result <- m.Reads.Wait(m.Stopper.Context()) })
}
