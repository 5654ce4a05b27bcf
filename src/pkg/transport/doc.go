// Package transport builds TLS configurations, listeners and HTTP transports from certificate files. It is compatible with
// go.etcd.io/etcd/client/pkg/v3/transport. It reads files with tlsfiles.
package transport
