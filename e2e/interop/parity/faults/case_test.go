package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// testCase is one value of each axis.
type testCase struct {
	fault      *fault
	role       string // of the victim: leader or follower
	links      string // hold or reset; empty without a partition
	compaction string // none, before (up to the victim's revision before the fault), or current
	client     string
	endpoints  string // 1, 2, 3 or balancer
	login      string // none, password, jwt or certificate
	clients    int
	roundTrip  time.Duration // between clients and members
	timeout    time.Duration // of a call; 0 means none
	python     bool          // a Python client runs too
	operation  *operation
	target     string // of the operation: victim or peer; empty unless it is aimed
	toolset    string // etcd, for etcdctl and etcdutl with every server, or own; empty without an operation

	labels []string // axis=value
}

const (
	fewClients, manyClients = 4, 20
	farRoundTrip            = 260 * time.Millisecond
	shortTimeout            = 5 * time.Second
)

// generate returns the case with the given number. A value that is listed twice is twice as likely.
func generate(number int) *testCase {
	r, c := rand.New(rand.NewPCG(uint64(number), 0)), &testCase{}
	c.fault = pickFault(number, r)
	c.labels = append(c.labels, "fault="+c.fault.name)
	c.role = pick(c, r, "victim", "leader", "follower")
	if c.fault.partition {
		c.links = pick(c, r, "links", "hold", "reset")
	}
	c.compaction = pick(c, r, "compaction", "none", "before", "current")
	c.client = pick(c, r, "client", "3.5", "3.6", "3.7")
	c.endpoints = pick(c, r, "endpoints", "1", "2", "3", "balancer")
	c.login = pick(c, r, "login", "none", "none", "password", "jwt", "certificate")
	c.clients = pick(c, r, "clients", fewClients, fewClients, fewClients, manyClients)
	c.roundTrip = pick(c, r, "roundTrip", 0, 0, farRoundTrip)
	c.timeout = pick(c, r, "timeout", shortTimeout, shortTimeout, 48*time.Hour, 0)
	c.pickOperator(rand.New(rand.NewPCG(uint64(number), operatorStream)))
	return c
}

// operatorStream is one of the random sources that give the long fixed cases no operation, so that CI does not wait for one.
const operatorStream = 307525

func (c *testCase) pickOperator(r *rand.Rand) {
	if !c.usesToken() { // python3-etcd3 never renews its token.
		c.python = pick(c, r, "python", false, true)
	}
	unsuited := func(o *operation) bool { return o.suits != nil && !o.suits(c) }
	c.operation = pick(c, r, "operator", slices.DeleteFunc(slices.Clone(operations), unsuited)...)
	if c.operation.aimed {
		c.target = pick(c, r, "target", "victim", "peer")
	}
	if c.operation != noOperation {
		c.toolset = pick(c, r, "tools", "own", "etcd")
	}
}

// pickFault makes all faults equally likely. The choices of a throttled one and of an ailment have their own random sources, so that the
// other cases do not depend on the number of those faults.
func pickFault(number int, r *rand.Rand) *fault {
	const throttledStream, ailmentStream = 3, 5 // any that leave the fixed cases as they are
	f, choices := faults[r.IntN(len(faults))], len(faults)
	extend := func(stream uint64, more []*fault) {
		choices += len(more)
		if i := rand.New(rand.NewPCG(uint64(number), stream)).IntN(choices); i < len(more) {
			f = more[i]
		}
	}
	extend(throttledStream, throttledFaults)
	extend(ailmentStream, ailments)
	return f
}

func pick[T any](c *testCase, r *rand.Rand, axis string, values ...T) T {
	value := values[r.IntN(len(values))]
	c.labels = append(c.labels, fmt.Sprintf("%s=%v", axis, value))
	return value
}

// restarts reports whether the fault or the operator stops members.
func (c *testCase) restarts() bool { return c.fault.restarts || c.operation.stops }

// brief reports whether no member is out of service for long. An operator who stops members can prolong a fault.
func (c *testCase) brief() bool { return c.fault.brief && !c.operation.stops }

func (c *testCase) usesToken() bool { return c.login == "password" || c.login == "jwt" }

// costlyLogins reports whether passwords have bcrypt's default cost instead of its lowest.
func (c *testCase) costlyLogins() bool { return c.usesToken() && c.clients == manyClients }

// tick is the time between two GetPut calls of a client. Many clients together make as many calls as a few.
func (c *testCase) tick() time.Duration { return time.Duration(c.clients) * 150 * time.Millisecond }
