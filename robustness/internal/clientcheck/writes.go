package clientcheck

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
)

// write is the latest acknowledged put of a key.
type write struct {
	revision int64
	value    uint32 // a hash
	// heard is when a watch last delivered a later version.
	heard time.Duration
}

// lostWrite is a committed write whose response the client has not received.
type lostWrite struct {
	effects
	request proto.Message
	at      time.Duration
	fault   *Fault
	// conflict is when the client resent it, and it lost the comparison to itself.
	conflict time.Duration
}

func (c *instance) responseLost(request proto.Message, e effects) {
	if len(e.puts) == 0 {
		return
	}
	// A repetition means nothing if the application always writes the same value.
	if last, ok := c.written[string(e.puts[0].Key)]; !ok || last.value != hash(e.puts[0].Value) {
		c.lostWrite = &lostWrite{effects: e, request: request, at: c.now, fault: c.faultAt(c.now)}
	}
}

// acknowledged compares a request that has succeeded with the last lost write.
func (c *instance) acknowledged(request proto.Message, e effects) {
	for _, put := range e.puts {
		makeRoom(c, c.written, func(write) bool { return true })
		c.written[string(put.Key)] = write{revision: e.revision, value: hash(put.Value)}
	}
	w := c.lostWrite
	if w == nil || c.now-w.at > slowAfter {
		return
	}
	key := string(w.puts[0].Key)
	resent := proto.Equal(request, w.request)
	rewritten := slices.ContainsFunc(e.puts, func(put *pb.PutRequest) bool { return string(put.Key) == key })
	// A client that records each request under another key looks for that record.
	checked := slices.ContainsFunc(w.puts[1:], func(put *pb.PutRequest) bool { return e.reads[oneKey(string(put.Key))] != 0 })
	f := finding{
		rule: doubleWrite, key: quote(key), since: w.at, fault: w.fault,
		evidence: fmt.Sprintf("the put of %s committed at revision %d, but its response was lost. ", quote(key), w.revision),
		remedy:   "Record an ID of the request in the same transaction, and look for it before writing again.",
	}
	switch {
	case resent && rewritten:
		f.evidence += fmt.Sprintf("The same request committed again at revision %d.", e.revision)
		f.doubt = "That is harmless unless another client writes the key or counts its events."
		c.record(f)
	case resent:
		w.conflict = c.now
	case rewritten && w.conflict != 0 && c.now-w.conflict < jitter:
		f.evidence += fmt.Sprintf("Its retry failed the comparison, and the client wrote the key again at revision %d.", e.revision)
		c.record(f)
	}
	if rewritten || checked {
		c.lostWrite = nil
	}
}
