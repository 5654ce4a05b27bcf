package workload

import (
	"fmt"
	"strconv"
	"strings"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
)

// Counters is a workload that increments numbers and appends to lists, with compare-and-swap transactions. A number counts the updates of
// its key, so its value alone reveals a lost or duplicated update.
//
// A number is stored as "17 c3-000042" and a list as "c1-000007,c3-000043". Both end in a value that is unique to the write.
type Counters struct {
	// Clients is the number of clients (default 6). Keys is the number of numbers, and also of lists (default 2). Rate is the calls per
	// second of each client (default 25).
	Clients, Keys int
	Rate          float64
	// Plain makes all clients use plain gRPC connections. Otherwise every second client uses quoin's client library, which has its own
	// retry policy.
	Plain bool
}

// Name returns "counters".
func (Counters) Name() string { return "counters" }

const (
	counterPrefix = "counters/"
	// maxList is the length in bytes beyond which a list is reset.
	maxList = 600
)

func (k Counters) clientFuncs() []clientFunc {
	return paced(or(k.Clients, 6), or(k.Rate, 25), func(c *client, i int) {
		n := &counter{client: c, keys: or(k.Keys, 2), known: map[string]*mvccpb.KeyValue{}}
		if i%2 == 1 && !k.Plain {
			if n.lib = c.library(); n.lib == nil {
				return // the workload has stopped
			}
			defer n.lib.close()
		}
		for c.next() {
			n.step()
		}
	})
}

// counter is one client of the counters workload. It caches the last known state of each key, from its reads and transactions.
type counter struct {
	*client
	keys  int
	known map[string]*mvccpb.KeyValue
	lib   *library // nil for a plain client
}

func (n *counter) step() {
	kind := []string{"n", "list"}[n.random.IntN(2)]
	key := fmt.Sprint(counterPrefix, kind, n.random.IntN(n.keys))
	old, known := n.known[key]
	if !known || n.chance(8) {
		n.refresh(key)
		return
	}
	value := n.incremented(old)
	if kind == "list" {
		value = n.appended(old)
	}
	n.write(key, old, value)
}

func (n *counter) incremented(old *mvccpb.KeyValue) string {
	number, _, _ := strings.Cut(string(old.GetValue()), " ")
	count, _ := strconv.Atoi(number) // 0 if the key does not exist
	return fmt.Sprintf("%d %s", count+1, n.value())
}

func (n *counter) appended(old *mvccpb.KeyValue) string {
	if old == nil || len(old.Value) > maxList {
		return n.value()
	}
	return string(old.Value) + "," + n.value()
}

func (n *counter) refresh(key string) {
	r := getRequest(key)
	resp, err := n.readVia(r)
	if err == nil {
		n.learn(key, resp)
	}
}

func (n *counter) learn(key string, resp *pb.RangeResponse) {
	n.known[key] = nil
	if len(resp.GetKvs()) > 0 {
		n.known[key] = resp.Kvs[0]
	}
}

// write updates the key if it still matches old. After an error the outcome may be unknown, so write drops the key from the cache.
func (n *counter) write(key string, old *mvccpb.KeyValue, value string) {
	condition := compareModRevision(key, old.GetModRevision())
	if old != nil && n.chance(3) {
		condition = compareValue(key, old.Value)
	}
	resp, err := n.writeVia(guarded(key, condition, putOp(putRequest(key, value))))
	switch {
	case err != nil:
		delete(n.known, key)
	case resp.Succeeded:
		n.known[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), ModRevision: resp.Header.GetRevision()}
	case len(resp.Responses) > 0:
		n.learn(key, resp.Responses[0].GetResponseRange())
	}
}

func (n *counter) readVia(r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if n.lib != nil {
		return n.lib.read(r)
	}
	return n.read(r)
}

func (n *counter) writeVia(r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if n.lib != nil {
		return n.lib.txn(r)
	}
	return n.txn(r)
}
