package sim

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"quoin.dev/server/member"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

// This file holds the membership changes of epilogue Crashes.

// crashAfterAddition adds a voter, or adds a learner and promotes it.
func (w *world) crashAfterAddition() {
	if len(w.members()) == maxMembers {
		return
	}
	m, learner := w.addMachine(true), rand.IntN(2) == 0
	w.crashAfter(change{
		name: "the addition of " + m.name, joins: m, visible: m.isListed,
		send: func(ctx context.Context, at *member.Member) error {
			_, _, err := at.Reconfig.Add(ctx, []string{m.peerURL()}, learner)
			return err
		},
	})
	if learner {
		w.crashAfter(change{
			name: "the promotion of " + m.name, send: m.byID(promote),
			visible: func(at *member.Member) bool { return m.isListed(at) && !m.listedAt(at).IsLearner },
		})
	}
}

// crashAfterUpdate gives a member a second peer URL, at which nothing listens, and takes it away again.
func (w *world) crashAfterUpdate() {
	m := anyOf(w.members()...)
	for _, urls := range [][]string{{m.peerURL(), "http://" + m.host + ":2381"}, {m.peerURL()}} {
		w.crashAfter(change{
			name: "an update of " + m.name,
			send: m.byID(func(at *member.Member, ctx context.Context, id uint64) ([]membership.Member, error) {
				return at.Reconfig.Update(ctx, id, urls)
			}),
			visible: func(at *member.Member) bool { return m.isListed(at) && len(m.listedAt(at).PeerURLs) == len(urls) },
		})
	}
}

// crashAfterRemoval removes any member but the last. It may lead, and it may receive the request itself.
func (w *world) crashAfterRemoval() {
	if len(w.members()) == 1 {
		return
	}
	m := anyOf(w.members()...)
	m.removing = true
	var interrupting sync.WaitGroup
	defer interrupting.Wait()
	if rand.IntN(2) == 0 {
		interrupting.Go(m.interruptRemoval)
	}
	w.crashAfter(change{name: "the removal of " + m.name, leaves: m, send: m.byID(remove), visible: not(m.isListed)})
}

// interruptRemoval crashes the other members before any acknowledgement. The first crash may make m a leader that finds its own removal
// in the log. The second comes when m decides to exit.
func (m *machine) interruptRemoval() {
	w := m.world
	others := without(w.members(), m)
	time.Sleep(rand.N(3 * w.setup.commitTime()))
	injectAll("kill", others, injection{})
	if awaitLog(m, w.setup.stretch(10*time.Second), func(message string) bool { return strings.Contains(message, "permanently removed") }) {
		m.holds++
		injectAll("power-cut", others, injection{duration: w.setup.stretch(exitTime)})
	}
}

func (m *machine) isListed(at *member.Member) bool { return m.listedAt(at) != nil }

// byID returns a change.send that calls a method with the member ID of m.
func (m *machine) byID(
	method func(*member.Member, context.Context, uint64) ([]membership.Member, error),
) func(context.Context, *member.Member) error {
	return func(ctx context.Context, at *member.Member) error {
		listed := m.listedAt(at)
		if listed == nil {
			return membership.ErrIDNotFound
		}
		_, err := method(at, ctx, listed.ID)
		return err
	}
}

// promote makes a learner a voter, as root.
func promote(at *member.Member, ctx context.Context, id uint64) ([]membership.Member, error) {
	return at.Reconfig.Promote(ctx, auth.Credentials{CommonName: auth.Root}, id)
}

func remove(at *member.Member, ctx context.Context, id uint64) ([]membership.Member, error) {
	return at.Reconfig.Remove(ctx, id)
}
