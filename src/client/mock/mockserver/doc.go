// Package mockserver starts mock members for testing code that connects to a cluster. They listen on loopback or unix
// sockets and can be restarted at the same address. They return empty responses to KV and Lease requests, store
// nothing and do not support watches.
package mockserver
