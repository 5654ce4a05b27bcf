package rpctypes

// RedirectText is the message of the Unavailable error with which a quoin member sends a client to another member. The request had
// no effect. The wording is the one after which etcd's Go client retries a write.
const RedirectText = "there is no connection available"

// MetadataRedirectKey has the value "true" if the client would retry the call on another member after RedirectText, and "false" if
// it would not. Without it, only etcd's Go client is redirected.
const MetadataRedirectKey = "quoin-redirect"
