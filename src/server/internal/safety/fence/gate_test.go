package fence

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/lineage"
)

func TestConnectionWaitsForTheVerdict(t *testing.T) {
	admit := func(t *testing.T, m *member, process string) chan error {
		return background(func() error {
			_, err := m.Admit(t.Context(), 2, process)
			return err
		})
	}
	inBubble(t, "it arrives", func(t *testing.T, w *WithT) {
		m, other := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
		result := admit(t, m, other.Process())
		w.Expect(result).NotTo(Receive())
		other.tell(t, m)
		pass(0)
		w.Expect(result).To(Receive(Succeed()))
		w.Expect(m.signals(func() { result = admit(t, m, other.Process()) })).To(BeEmpty(), "a known verdict needs no exchange")
		w.Expect(result).To(Receive(Succeed()))
	})
	inBubble(t, "it does not", func(t *testing.T, w *WithT) {
		m := start(t, 1, nil, 1, 2)
		p := m.peer(2)
		var result chan error
		w.Expect(m.signals(func() { result = admit(t, m, "2/7") })).To(Equal("exchange run"))
		<-p.poke
		start(t, 3, nil, 1, 2).tell(t, m)
		pass(admitTimeout - 1)
		w.Expect(p.poke).To(BeEmpty(), "one connection prompts one exchange")
		w.Expect(result).NotTo(Receive())
		pass(1)
		w.Expect(result).To(Receive(MatchError(errNotJudged)))
	})
	inBubble(t, "the member stops", func(t *testing.T, w *WithT) {
		m := start(t, 1, nil, 1, 2)
		result := admit(t, m, "2/7")
		m.Stopper.Stop()
		pass(0)
		w.Expect(result).To(Receive(MatchError(errNotJudged)))
	})
}

func TestVerdictOnAProcess(t *testing.T) {
	const etcd, quoin = 0, 7
	reported := &report{State: lineage.State{Directory: lineage.Directory{Runs: []lineage.Run{{ID: quoin}}}}}
	for name, c := range map[string]struct {
		blank, filtered, lost bool
		peer                  *peer
		process               uint64
		atOnce, afterWaiting  error
	}{
		"an unknown process":       {process: quoin, atOnce: errNotJudged, afterWaiting: errNotJudged},
		"one behind a proxy":       {filtered: true, process: quoin, atOnce: errNotJudged},
		"one that sent its roster": {peer: &peer{etcd: true, reached: quoin}, process: quoin},
		"an admitted one":          {peer: &peer{admission: newAdmission(quoin, 0)}, process: quoin},
		"before the verdict is safe": {
			peer: &peer{admission: newAdmission(quoin, 1)}, process: quoin, atOnce: errNotJudged, afterWaiting: errNotJudged,
		},
		"a lost one": {
			peer: &peer{report: reported, forgot: errPeerLost}, process: quoin, atOnce: errPeerLost, afterWaiting: errPeerLost,
		},
		"its successor": {
			peer: &peer{report: reported, forgot: errPeerLost}, process: quoin + 1, atOnce: errNotJudged, afterWaiting: errNotJudged,
		},
		"etcd":                       {process: etcd},
		"etcd at a lost member":      {lost: true, atOnce: errFenced, afterWaiting: errFenced},
		"unknown etcd at a new one":  {blank: true, atOnce: errNotJudged, afterWaiting: errNotJudged},
		"etcd that is being asked":   {blank: true, peer: &peer{}, atOnce: errNotJudged, afterWaiting: errNotJudged},
		"etcd that cannot be called": {blank: true, peer: &peer{unreachable: true}, atOnce: errNotJudged},
		"etcd that sent its roster":  {blank: true, peer: &peer{etcd: true}},
		"etcd with another history": {
			blank: true, peer: &peer{etcd: true, diverged: errs.ErrDiverged}, atOnce: errs.ErrDiverged, afterWaiting: errs.ErrDiverged,
		},
	} {
		m := start(t, 1, nil, 1, 2)
		if c.blank {
			m = start(t, 1, nil, 1)
		}
		m.filtered, m.state.Directory.Lost = c.filtered, c.lost
		if c.peer != nil {
			m.peers[2] = c.peer
		}
		for waited, want := range map[bool]error{false: c.atOnce, true: c.afterWaiting} {
			if ctx, err := m.decide(2, c.process, waited); err != want || (ctx == nil) == (err == nil) {
				t.Errorf("%s, waited %t: context %v, error %v, want %v", name, waited, ctx, err, want)
			}
		}
	}
}
