package watches

// watcher is one watch of a client. It is kept small because there may be very many. The goroutine that runs its stream owns its
// fields, except that feed.mu guards slot and stream.mu guards queued.
type watcher struct {
	stream *stream
	feed   *feed // nil once it is canceled
	id     int64
	next   int64  // first revision not yet delivered
	cursor uint64 // sequence number of the next batch in the feed's history
	ticket uint64 // sequence number of the progress response that its stream waits for

	slot     int32 // index in feed.readers
	notices  uint32
	fragment bool
	progress bool // wants progress notifications
	queued   bool // in stream.ready
}
