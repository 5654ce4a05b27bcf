// Package mvccpb defines the wire and disk format of key-value pairs and events.
package mvccpb

// Short names for the event types.
const (
	PUT    = Event_PUT
	DELETE = Event_DELETE
)

// IsCreate reports whether the event is a put of a key that did not exist before.
func (x *Event) IsCreate() bool {
	return x.Type == Event_PUT && x.Kv.CreateRevision == x.Kv.ModRevision
}

// IsModify reports whether the event is a put of a key that existed before.
func (x *Event) IsModify() bool {
	return x.Type == Event_PUT && x.Kv.CreateRevision != x.Kv.ModRevision
}
