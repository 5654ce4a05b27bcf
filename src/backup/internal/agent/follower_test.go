package agent

import (
	"context"
	"testing"
)

func TestWatchStopsAtTheFirstDroppedBatch(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	batches := make(chan Batch, queuedBatches)
	for sent := 1; enqueue(ended, batches, Batch{}); sent++ {
		if len(batches) != sent {
			t.Fatalf("the watch goes on without batch %d", sent)
		}
	}
}
