// Package types provides member ids, member URLs and string sets. It is compatible with go.etcd.io/etcd/client/pkg/v3/types. It
// parses URLs with clusterurl.
package types
