//go:build linux

package netfault

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
)

// machine is an endpoint of links: a node or an outside address.
type machine struct {
	name string
	addr netip.Addr
	// table is the rule table in the machine's namespace. An outside address has none.
	table ruleTable
	// queue is opened when a link first needs shaping here. It then stays open, because closing it would lose the packets that it holds.
	queue *queue
}

func (m *machine) isNode() bool { return m.table.netns != nil }

// isIn reports whether netns is the machine's namespace.
func (m *machine) isIn(netns *os.File) bool {
	if !m.isNode() {
		return false
	}
	ours, err := m.table.netns.Stat()
	if err != nil {
		return false
	}
	theirs, err := netns.Stat()
	return err == nil && os.SameFile(ours, theirs)
}

// write applies rules and lanes in the machine's namespace. It sets up the queue first, so that no packet bypasses it.
func (m *machine) write(rules []rule, lanes map[flow]Condition) error {
	if !m.isNode() {
		return nil
	}
	if m.queue == nil && len(lanes) > 0 {
		q, err := openQueue(m.table.netns)
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		m.queue = q
	}
	if m.queue != nil {
		m.queue.shape(lanes)
	}
	if err := m.table.write(rules); err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	return nil
}

// counts returns the rule counters by link name and the lane counters by address pair, both since the last write.
func (m *machine) counts() (map[string]Count, map[flow]Count, error) {
	if !m.isNode() {
		return nil, nil, nil
	}
	byName, err := m.table.counts()
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", m.name, err)
	}
	if m.queue == nil {
		return byName, nil, nil
	}
	byFlow, err := m.queue.counts()
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", m.name, err)
	}
	return byName, byFlow, nil
}

// close removes the queue and the rules from the machine's namespace, and closes the namespace file.
func (m *machine) close() error {
	if !m.isNode() {
		return nil
	}
	var errs []error
	if m.queue != nil {
		errs = append(errs, m.queue.close())
	}
	errs = append(errs, m.table.delete(), m.table.netns.Close())
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	return nil
}
