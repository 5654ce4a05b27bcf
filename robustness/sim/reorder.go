package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"net/http"
	"path"

	"go.etcd.io/raft/v3/raftpb"

	"quoin.dev/pkg/rare"
	"quoin.dev/storage/raftwire"
)

// One in reorderOneIn appends is held back.
const reorderOneIn = 8

var rareReordered = rare.New("sim: appends arrived out of order")

// reorderAppends wraps a peer handler so that appends overtake each other, as they do when they take different connections. The frames
// of an append stream depend on their order. So that stream never opens, and the appends take the message stream.
func reorderAppends(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path.Dir(r.URL.Path) {
		case "/raft/stream/msgapp":
			<-r.Context().Done()
		case "/raft/stream/message":
			handler.ServeHTTP(&reorderer{statusRecorder: statusRecorder{ResponseWriter: w}}, r)
		default:
			handler.ServeHTTP(w, r)
		}
	})
}

// reorderer writes a message stream. It holds some appends back until the next append or heartbeat has passed.
type reorderer struct {
	statusRecorder
	partial []byte // the start of a frame
	held    []byte // a whole frame, or nil
}

func (r *reorderer) Write(data []byte) (int, error) {
	const prefixBytes = 8
	if r.status != http.StatusOK {
		return r.ResponseWriter.Write(data)
	}
	var out []byte
	for r.partial = append(r.partial, data...); len(r.partial) >= prefixBytes; {
		size := prefixBytes + int(binary.BigEndian.Uint64(r.partial))
		if size > len(r.partial) {
			break
		}
		var m raftpb.Message
		frame := r.partial[:size]
		must(raftwire.UnmarshalMessage(frame[prefixBytes:], &m))
		r.partial = r.partial[size:]
		isAppend := m.GetType() == raftpb.MsgApp
		if isAppend && r.held == nil && rand.IntN(reorderOneIn) == 0 {
			r.held = frame
			continue
		}
		out = append(out, frame...)
		if isAppend || m.GetType() == raftpb.MsgHeartbeat {
			rareReordered.ReachIf(isAppend && r.held != nil)
			out, r.held = append(out, r.held...), nil
		}
	}
	_, err := r.ResponseWriter.Write(out)
	return len(data), err
}
