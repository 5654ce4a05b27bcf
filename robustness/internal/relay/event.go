package relay

import "google.golang.org/protobuf/proto"

// EventKind is what happened on a client's connection.
type EventKind int

// The kinds of events.
const (
	Opened   EventKind = iota // a client connected
	Rejected                  // a client connected to a member that is down; Conn is 0
	Silenced                  // the client will never receive anything on the connection again
	Closed                    // the connection ended, and with it all its calls
	Began                     // a call began
	Request                   // the client sent Message
	Response                  // the client is about to receive Message
	Dropped                   // the client will not receive the response Message
	Ended                     // a call ended
	Opaque                    // the relay could not decode a message
)

// The methods that are streams in both directions.
const (
	Watch     = "watch"
	KeepAlive = "keepalive"
)

// Event is a step of the client traffic, as the client sees it. An event may name a call or a connection that has already ended.
type Event struct {
	Kind   EventKind
	Member string
	// Client is the number of the port, which tells apart the clients that have their own.
	Client int
	// Conn numbers the connections of a network from 1, and Call identifies a call within its connection.
	Conn int
	Call uint32
	// Method, HasDeadline and JSON describe a call that began. Method is a name such as "put" for etcd's API, and otherwise the path.
	Method            string
	HasDeadline, JSON bool
	// Message belongs to a call that reads, writes or watches keys, or that grants, renews or revokes a lease.
	Message proto.Message
	// ByClient means that the client ended the call or the connection, and not because its keepalive timed out.
	ByClient bool
	// Error is why a call failed, if it did.
	Error string
}

// emit reports an event of the connection. The caller holds the network's lock.
func (c *conn) emit(e Event) {
	if !c.port.peer {
		e.Member, e.Client, e.Conn = c.port.member, c.port.client, c.id
		c.net.observe(e)
	}
}
