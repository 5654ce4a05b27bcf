package rpctypes

// RepairingText begins the message of the Unavailable error with which a quoin member rejects requests while it repairs disk damage.
// The progress of the repair follows. The request was not executed, so a client may send it to another member.
const RepairingText = "etcdserver: this member is repairing disk damage"

// WaitingText is like RepairingText, for a member that waits for its place in a cluster. The reason follows.
const WaitingText = "etcdserver: this member is waiting to start"

// OutvotedText is like RepairingText, for a member that replaces data which a majority has outvoted. It extends WaitingText, so that
// clients of earlier releases know that the request was not executed.
const OutvotedText = WaitingText + ": a majority has outvoted its data, which it is replacing"

// UserAgent begins the user agent of quoin's Go client, which also offers it as an application protocol in TLS handshakes.
const UserAgent = "quoin-client"
