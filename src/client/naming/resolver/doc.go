// Package resolver lets gRPC find the endpoints of a service that package endpoints has registered:
//
//	builder, err := resolver.NewBuilder(cli)
//	…
//	conn, err := grpc.NewClient("etcd:///payments", grpc.WithResolvers(builder), …)
//
// The connection follows the endpoints as they come and go. While the store cannot be reached, it keeps the last ones known. While a
// service has none, calls fail at once with the code Unavailable, or wait if grpc.WaitForReady is set.
//
// The resolver ignores one leading and one trailing slash in the target's path. So the target for a service named
// /services/payments is etcd:////services/payments.
package resolver
