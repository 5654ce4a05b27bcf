package agent

import (
	"context"
	"testing"

	"quoin.dev/backup/internal/source"
)

func TestWatchStopsAtTheFirstDroppedBatch(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	batches := make(chan source.Batch, queuedBatches)
	for sent := 1; enqueue(ended, batches, source.Batch{}); sent++ {
		if len(batches) != sent {
			t.Fatalf("the watch goes on without batch %d", sent)
		}
	}
}
