// Package credentials provides TLS and token credentials for gRPC connections to members. It is for programs that dial their own
// connections; a client.Client sets up both itself.
package credentials
