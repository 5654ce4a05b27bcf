package check_test

import (
	"testing"
	"time"

	"quoin.dev/quoin/robustness/check"
)

func TestWaitingForTheLastCallIsNoOutage(t *testing.T) {
	r := mixed(2, 50).end()
	r.Stopping, r.Loaded = r.Loaded, r.Loaded+6*time.Second
	if v := judge(t, "available", r, check.Options{}); !v.Passed() {
		t.Errorf("no client made calls any more, yet: %s", texts(v))
	}
	r.Stopping = r.Loaded
	if judge(t, "available", r, check.Options{}).Passed() {
		t.Error("an outage before the end of the load was not found")
	}
}
