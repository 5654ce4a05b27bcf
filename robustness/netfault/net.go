//go:build linux

package netfault

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// Net is the network between nodes. It is safe for concurrent use.
type Net struct {
	// mu guards the fields below. It is held during requests to the kernel: each update rewrites a whole table, so updates must reach the
	// kernel in order. Each request has a deadline.
	mu       sync.Mutex
	machines map[string]*machine
	links    map[Link]*link
}

// link is the state of a link that has or had a condition.
type link struct {
	condition Condition
	// affected is the traffic that the condition affected before the rules were last written.
	affected Count
}

// New returns a network without machines.
func New() *Net {
	return &Net{machines: map[string]*machine{}, links: map[Link]*link{}}
}

// Outside registers an address that does not belong to a node, such as the one from which the lab and its clients reach the nodes.
// Conditions may be set on links between it and nodes.
func (n *Net) Outside(name string, addr netip.Addr) error {
	if !addr.Unmap().Is4() {
		return fmt.Errorf("%s has the address %s, which is not IPv4", name, addr)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.replace(&machine{name: name, addr: addr.Unmap()})
}

// Attach sets a node's current namespace, and applies all conditions in it. If the namespace and address are unchanged, the conditions stay
// in effect without a gap. The caller keeps ownership of netns and may close it.
func (n *Net) Attach(name string, addr netip.Addr, netns *os.File) error {
	if !addr.Unmap().Is4() {
		return fmt.Errorf("%s has the address %s, which is not IPv4", name, addr)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.machines[name]; old != nil && old.addr == addr.Unmap() && old.isIn(netns) {
		return nil
	}
	fd, err := unix.FcntlInt(netns.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("the namespace of %s: %w", name, err)
	}
	return n.replace(&machine{
		name: name, addr: addr.Unmap(),
		table: ruleTable{netns: os.NewFile(uintptr(fd), netns.Name())},
	})
}

// replace replaces the machine that has m's name with m. It rewrites the rules of all machines, because conditions may now apply in a
// different namespace.
func (n *Net) replace(m *machine) error {
	errs := []error{n.collectCounts()}
	old := n.machines[m.name]
	n.machines[m.name] = m
	errs = append(errs, n.write())
	if old != nil {
		errs = append(errs, old.close())
	}
	return errors.Join(errs...)
}

// Set replaces the condition of links, and resets their counts. After an error, the condition may be partly in effect until it is cleared.
func (n *Net) Set(c Condition, links ...Link) error {
	if err := c.validate(); err != nil {
		return fmt.Errorf("condition of %v: %w", links, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range links {
		if _, _, err := n.locate(l); err != nil {
			return err
		}
	}
	collectErr := n.collectCounts()
	for _, l := range links {
		n.links[l] = &link{condition: c}
	}
	if err := errors.Join(collectErr, n.write()); err != nil || !c.Reset {
		return err
	}
	return n.sever(links)
}

// sever resets the existing connections on links.
func (n *Net) sever(links []Link) error {
	for _, l := range links {
		m, peer, err := n.locate(l)
		if err != nil {
			return err
		}
		count, err := sever(m.table.netns, peer)
		n.links[l].affected.Connections += count
		if err != nil {
			return fmt.Errorf("reset %s: %w", l, err)
		}
	}
	return nil
}

// Clear removes the conditions from links. Their counts remain available from Bit.
func (n *Net) Clear(links ...Link) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	collectErr := n.collectCounts()
	for _, l := range links {
		if known := n.links[l]; known != nil {
			known.condition = Condition{}
		}
	}
	return errors.Join(collectErr, n.write())
}

// ClearAll removes the conditions from all links.
func (n *Net) ClearAll() error {
	var links []Link
	n.mu.Lock()
	for l := range n.links {
		links = append(links, l)
	}
	n.mu.Unlock()
	return n.Clear(links...)
}

// Bit returns the traffic that a link's condition has affected since it was set. The count remains available after Clear.
func (n *Net) Bit(from, to string) (Count, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	known := n.links[Link{from, to}]
	if known == nil {
		return Count{}, fmt.Errorf("no condition was set on %s", Link{from, to})
	}
	total := known.affected
	for _, m := range n.machines {
		counts, err := n.counts(m)
		if err != nil {
			return Count{}, err
		}
		total = total.plus(counts[Link{from, to}])
	}
	return total, nil
}

// Close removes all conditions, and the tables and queues that implement them.
func (n *Net) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for _, m := range n.machines {
		errs = append(errs, m.close())
	}
	clear(n.machines)
	clear(n.links)
	return errors.Join(errs...)
}

// locate returns the machine that intercepts a link's packets, and the address of the other end.
func (n *Net) locate(l Link) (*machine, netip.Addr, error) {
	from, to := n.machines[l.From], n.machines[l.To]
	switch {
	case l.From == l.To:
		return nil, netip.Addr{}, fmt.Errorf("%s is not a link", l)
	case from == nil || to == nil:
		return nil, netip.Addr{}, fmt.Errorf("%s has an unknown endpoint", l)
	case to.isNode():
		return to, from.addr, nil
	case from.isNode():
		return from, to.addr, nil
	}
	return nil, netip.Addr{}, fmt.Errorf("neither end of %s is a node", l)
}

// flow returns the addresses of a link.
func (n *Net) flow(l Link) flow {
	return flow{from: n.machines[l.From].addr, to: n.machines[l.To].addr}
}

// counts returns the traffic affected in a machine's namespace since its rules were last written.
func (n *Net) counts(m *machine) (map[Link]Count, error) {
	byName, byFlow, err := m.counts()
	if err != nil {
		return nil, err
	}
	counts := make(map[Link]Count, len(n.links))
	for l := range n.links {
		counts[l] = byName[l.String()].plus(byFlow[n.flow(l)])
	}
	return counts, nil
}

// collectCounts adds the current counters to the links' totals, before a write resets them. Counters that it cannot read are lost; callers
// still write the rules after such an error.
func (n *Net) collectCounts() error {
	var errs []error
	for _, m := range n.machines {
		counts, err := n.counts(m)
		errs = append(errs, err)
		for l, c := range counts {
			n.links[l].affected = n.links[l].affected.plus(c)
		}
	}
	return errors.Join(errs...)
}

// write applies the desired conditions on all machines.
func (n *Net) write() error {
	rules := map[*machine][]rule{}
	lanes := map[*machine]map[flow]Condition{}
	for l, known := range n.links {
		if known.condition == (Condition{}) {
			continue
		}
		m, peer, err := n.locate(l)
		if err != nil {
			return err
		}
		for _, exprs := range known.condition.effects() {
			rules[m] = append(rules[m], rule{link: l, peer: peer, leaving: m.name == l.From, exprs: exprs})
		}
		if known.condition.shaped() {
			if lanes[m] == nil {
				lanes[m] = map[flow]Condition{}
			}
			lanes[m][n.flow(l)] = known.condition
		}
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(n.machines)) {
		m := n.machines[name]
		errs = append(errs, m.write(rules[m], lanes[m]))
	}
	return errors.Join(errs...)
}
