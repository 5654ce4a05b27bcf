package check_test

import (
	"testing"
	"time"

	"quoin.dev/quoin/robustness/check"
)

func TestLongerOutageMayBeAllowed(t *testing.T) {
	r := mixed(2, 50).end()
	r.Loaded += 6 * time.Second
	r.Stopping = r.Loaded
	for outage, passes := range map[time.Duration]bool{0: false, 10 * time.Second: true} {
		if v := runCheck(t, "available", r, check.Options{Outage: outage}); v.Passed() != passes {
			t.Errorf("with Outage %v: passed %v, expected %v: %s", outage, v.Passed(), passes, texts(v))
		}
	}
}

func TestWaitingForTheLastCallIsNoOutage(t *testing.T) {
	r := mixed(2, 50).end()
	r.Stopping, r.Loaded = r.Loaded, r.Loaded+6*time.Second
	if v := runCheck(t, "available", r, check.Options{}); !v.Passed() {
		t.Errorf("no client made calls any more, yet: %s", texts(v))
	}
	r.Stopping = r.Loaded
	if runCheck(t, "available", r, check.Options{}).Passed() {
		t.Error("an outage before the end of the load was not found")
	}
}
