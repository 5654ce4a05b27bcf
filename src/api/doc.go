// Package api is the root of the wire protocol. The directories named …pb hold the messages and services, each with its .proto
// file and generated code. The others hold the related errors, versions and codecs.
package api
