package faults

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	checkInterval = 2 * time.Second
	// restartPause lets clients and the load balancer reconnect between two restarts.
	restartPause = 2 * time.Second

	endpointHealth, livez = "endpoint health", "/livez"
)

// checkHealth checks all members on a fixed schedule during the fault, as monitoring does, and then waits until all are healthy.
func (o *operator) checkHealth() error {
	var checks sync.WaitGroup
	defer checks.Wait()
	for time.Since(o.began) < o.fault.length {
		checks.Go(o.checkEndpoints)
		for _, m := range o.members {
			for _, path := range []string{"/health", "/readyz", livez} {
				checks.Go(func() {
					_, err := o.fetch(m, path, commandTimeout)
					o.assess(path, m, err)
				})
			}
		}
		if err := sleep.For(o.ctx, checkInterval); err != nil {
			return err
		}
	}
	o.awaitHealed()
	return o.awaitHealthy()
}

func (o *operator) checkEndpoints() {
	output, err := o.ctl(o.members, "endpoint", "health")
	for _, m := range o.members {
		if strings.Contains(output, m.ClientURL+" is healthy") {
			o.assess(endpointHealth, m, nil)
		} else {
			o.assess(endpointHealth, m, fmt.Errorf("%s is not listed as healthy: %v", m.Name, err))
		}
	}
}

// assess counts the result of a check that has just returned, if it misleads the operator.
func (o *operator) assess(check string, m *lab.Member, err error) {
	affected := m == o.victim || o.fault.hitsAll
	// A failed liveness probe restarts the member, which cures none of the faults.
	mustPass := !affected || check == livez && !o.fault.restarts
	mustFail := affected && check != livez && o.fault.disables && time.Since(o.began) < o.fault.length
	if err != nil && mustPass {
		o.note(measure{falseAlarms, check}, err)
	}
	if err == nil && mustFail {
		o.note(measure{falsePasses, check}, errors.New(m.Name+" has passed during the fault"))
	}
}

// awaitHealthy is the check of etcd's playbooks.
func (o *operator) awaitHealthy() error {
	return o.retry(func() error {
		_, err := o.ctl(o.members[1:], "endpoint", "health", "--cluster")
		return err
	})
}

// restartInTurn restarts each member as soon as the check passes, the victim last. A member that it stops during the fault stays down
// until the fault ends, as in a reboot. So a check that passes too early causes an outage.
func (o *operator) restartInTurn() error {
	for i, m := range slices.Backward(o.members) {
		if err := o.awaitHealthy(); err != nil {
			return err
		}
		if err := m.Member.Stop(); err != nil {
			return err
		}
		if err := sleep.For(o.ctx, o.fault.length-time.Since(o.began)); err != nil {
			return err
		}
		if err := m.Launch(o.ctx); err != nil {
			return err
		}
		if err := m.WaitReady(o.ctx); err != nil {
			return err
		}
		o.conns[i].ResetConnectBackoff() // The suite's own backoff must not count as an outage.
		o.awaitHealed()                  // The fault may still need the other members.
		if err := sleep.For(o.ctx, restartPause); err != nil {
			return err
		}
	}
	return o.awaitHealthy()
}
