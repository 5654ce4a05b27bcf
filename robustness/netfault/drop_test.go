//go:build linux

package netfault

import (
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestWhatIsDroppedIsDroppedInOneDirection(t *testing.T) {
	n, nodes := testNet(t, "a", "b", "c")
	a, b, c := nodes[0], nodes[1], nodes[2]
	listener := b.listen(t)
	fromA, atB := connect(t, a, b, listener)
	fromC, atB2 := connect(t, c, b, listener)

	must(t, n.Set(Condition{Drop: true}, Link{"a", "b"}))
	fromA.send("lost")
	atB.expectNothing()
	atB.send("there")
	fromA.expect("there")
	fromC.send("not me")
	atB2.expect("not me")
	if _, err := a.dial(b, shortTimeout); !isTimeout(err) {
		t.Errorf("a new connection: %v", err)
	}
	if got := affected(t, n, a, b); got.Packets < 2 || got.Bytes == 0 {
		t.Errorf("bit %s", got)
	}

	// The existing connections resume.
	must(t, n.Clear(Link{"a", "b"}))
	atB.expect("lost")
	after := affected(t, n, a, b)
	fromA.send("back")
	atB.expect("back")
	if got := affected(t, n, a, b); got != after || got.None() {
		t.Errorf("bit %s after healing, %s later", after, got)
	}
	_, _ = connect(t, a, b, listener)
}

// A link's count survives changes to other links, and is reset when its own condition is set.
func TestCountsAreThoseOfTheCondition(t *testing.T) {
	n, nodes := testNet(t, "a", "b", "c")
	a, b, c := nodes[0], nodes[1], nodes[2]
	listener := b.listen(t)
	_, _ = connect(t, a, b, listener)
	must(t, n.Set(Condition{Drop: true}, Isolate("b", "a", "b", "c")...))
	before := awaitAffected(t, n, a, b)
	if !affected(t, n, c, b).None() {
		t.Fatalf("bit %s from a, %s from c", before, affected(t, n, c, b))
	}
	must(t, n.Set(Condition{Drop: true}, Link{"a", "c"}))
	if got := affected(t, n, a, b); got.Packets < before.Packets {
		t.Errorf("%s after another link was set, %s before", got, before)
	}
	must(t, n.Clear(Link{"c", "b"}))
	must(t, n.Set(Condition{LossPercent: 100}, Link{"a", "b"}))
	awaitAffected(t, n, a, b)
	must(t, n.ClearAll())
	must(t, n.Set(Condition{Drop: true}, Link{"a", "b"}))
	if got := affected(t, n, a, b); !got.None() {
		t.Errorf("begins at %s", got)
	}
}

func TestAResetEndsBothEndsAndRefuses(t *testing.T) {
	n, nodes := testNet(t, "a", "b")
	a, b := nodes[0], nodes[1]
	listener := b.listen(t)
	fromA, atB := connect(t, a, b, listener)
	fromA.send("hello")
	atB.expect("hello")

	// Both ends are idle.
	must(t, n.Set(Condition{Reset: true}, Both("a", "b")...))
	fromA.expectReset()
	atB.expectReset()
	if got := affected(t, n, a, b); got.Connections != 1 {
		t.Errorf("bit %s", got)
	}
	before := affected(t, n, a, b)
	if _, err := a.dial(b, waitTimeout); !errors.Is(err, unix.ECONNREFUSED) {
		t.Errorf("a new connection: %v", err)
	}
	if got := affected(t, n, a, b); got.Packets <= before.Packets {
		t.Errorf("bit %s after a new connection, %s before", got, before)
	}
	must(t, n.ClearAll())
	_, _ = connect(t, a, b, listener)
}

// A connection that survives the destruction of the link's sockets is reset by its next packet.
func TestAResetRuleEndsAConnection(t *testing.T) {
	n, nodes := testNet(t, "a", "b")
	a, b := nodes[0], nodes[1]
	listener := b.listen(t)
	fromA, _ := connect(t, a, b, listener)
	n.mu.Lock()
	n.links[Link{"a", "b"}] = &link{condition: Condition{Reset: true}}
	must(t, n.write())
	n.mu.Unlock()
	fromA.send("x")
	fromA.expectReset()
}

func TestShortPacketsGetThroughASmallMTU(t *testing.T) {
	n, nodes := testNet(t, "a", "b")
	a, b := nodes[0], nodes[1]
	fromA, atB := connect(t, a, b, b.listen(t))
	must(t, n.Set(Condition{DropOverBytes: 500}, Link{"a", "b"}))
	fromA.send("short")
	atB.expect("short")
	if got := affected(t, n, a, b); !got.None() {
		t.Errorf("bit %s of what is short", got)
	}
	long := strings.Repeat("long", 200)
	fromA.send(long)
	atB.expectNothing()
	atB.send(long)
	fromA.expect(long)
	if got := affected(t, n, a, b); got.None() {
		t.Error("did not bite")
	}
	must(t, n.ClearAll())
	atB.expect(long)
}

func TestAnOutsiderIsAnEndAsWell(t *testing.T) {
	n, nodes := testNet(t, "a", "lab")
	a, lab := nodes[0], nodes[1]
	must(t, n.Outside("lab", lab.addr))
	listener := a.listen(t)
	fromLab, atA := connect(t, lab, a, listener)
	for _, l := range Both("lab", "a") {
		sender, listener := fromLab, atA
		if l.From == "a" {
			sender, listener = atA, fromLab
		}
		must(t, n.Set(Condition{Drop: true}, l))
		sender.send("lost")
		listener.expectNothing()
		listener.send("other way")
		sender.expect("other way")
		if got, err := n.Bit(l.From, l.To); err != nil || got.None() {
			t.Errorf("%s: bit %s, %v", l, got, err)
		}
		must(t, n.Clear(l))
		listener.expect("lost")
	}
	must(t, n.Set(Condition{Reset: true}, Link{"a", "lab"}))
	fromLab.expectReset()
	atA.expectReset()
	if _, err := lab.dial(a, time.Second); err == nil {
		t.Error("a new connection came about")
	}
}
