package rpctypes

// RepairingText begins the message of the Unavailable error with which a quoin member rejects requests while it repairs disk damage.
// The progress of the repair follows. The request was not executed, so a client may send it to another member.
const RepairingText = "etcdserver: this member is repairing disk damage"

// WaitingText is like RepairingText, for a member that waits for its place in a cluster. The reason follows.
const WaitingText = "etcdserver: this member is waiting to start"

// UserAgent begins the user agent of quoin's Go client.
const UserAgent = "quoin-client"
