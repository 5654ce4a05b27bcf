// Package client is the Go client of quoin and of etcd 3.4 and newer.
//
// Names and signatures match etcd's Go client, so a program can migrate by changing an import:
//
//	cli, err := client.New(client.Config{Endpoints: []string{"localhost:2379"}})
//	if err != nil {
//		…
//	}
//	defer cli.Close()
//	_, err = cli.Put(ctx, "key", "value")
//
// A Client is safe for concurrent use, holds one connection per member and is meant to live as long as the program.
//
// # Deadlines
//
// A call waits for a reachable member until its context is done, so give every call a deadline.
//
// # Retries
//
// The client retries a failed read on another member. It sends a write only once. If the response is lost, the caller gets an
// error and must find out whether the write was applied. The client retries a write only if the response shows that it was not
// applied: the token is stale, or the member is a learner.
//
// # Failover
//
// A client with several endpoints avoids a member that is paused or partitioned within 2 s, and moves reads, watches and lease
// keepalives to another. To detect this, it probes each member that it uses, about once per second. After an idle period, the first
// call waits for one probe.
//
// # Watches and leases
//
// Watches and lease keepalives run on shared streams and survive reconnects. The caller must read a Watch or KeepAlive channel,
// or cancel its context.
//
// # Authentication
//
// With Config.Username and Password, the client obtains a token and sends it with every request. A member rejects the token once
// it has expired or users have changed. The client then obtains a new one and continues, including watches and keepalives. It
// never logs passwords or tokens.
//
// # Errors
//
// An error from a member is an rpctypes.EtcdError, comparable to the variables of that package. If the call's context is done,
// the error matches context.DeadlineExceeded or context.Canceled under errors.Is. If no member was reachable before the deadline,
// it is an *UnreachableError, whose text gives the reason for each endpoint. Any other error is a gRPC status.
package client
