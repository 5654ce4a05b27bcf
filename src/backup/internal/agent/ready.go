package agent

import (
	"errors"
	"fmt"
	"time"
)

// readySlack is how much longer than two intervals an increment may take before Run is no longer ready.
const readySlack = time.Minute

// Ready returns nil while Run stores the cluster's writes so that they can be restored. Otherwise it returns the reason.
func (a *Agent) Ready() error {
	s, upTo := a.current.Load(), a.storedUpTo.Load()
	switch {
	case s == nil || upTo == nil:
		return errors.New("increments are not being stored; the log has the reason")
	case !s.restorable.Load():
		return errors.New("there is no usable full copy yet")
	case time.Since(*upTo) > 2*a.Every+readySlack:
		return fmt.Errorf("the writes of the last %v are not stored", time.Since(*upTo).Round(time.Second))
	}
	return nil
}
