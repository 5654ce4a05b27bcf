// Package kubernetes provides the storage calls of the Kubernetes API server: get, paginated list, count, and
// optimistic put and delete.
//
// Each call is one request. The embedded client provides the rest of the API, such as watches and leases.
package kubernetes
