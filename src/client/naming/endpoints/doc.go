// Package endpoints manages the addresses of a service in the store. A service is a key prefix, and each endpoint is a key under
// it. Keys and values match etcd's package, so the two interoperate.
//
// Attach a lease to remove an endpoint when the program that registered it exits:
//
//	manager, err := endpoints.NewManager(cli, "payments")
//	…
//	err = manager.AddEndpoint(ctx, "payments/1", endpoints.Endpoint{Addr: "10.0.0.1:8080"}, client.WithLease(session.Lease()))
package endpoints
