package client

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"

	pb "quoin.dev/api/etcdserverpb"
)

// RetryKVClient returns a generated client on c's connection. The connection itself retries failed reads.
func RetryKVClient(c *Client) pb.KVClient { return pb.NewKVClient(c.conn) }

// RetryLeaseClient returns the generated client of the connection, as RetryKVClient does.
func RetryLeaseClient(c *Client) pb.LeaseClient { return pb.NewLeaseClient(c.conn) }

// RetryClusterClient returns the generated client of the connection, as RetryKVClient does.
func RetryClusterClient(c *Client) pb.ClusterClient { return pb.NewClusterClient(c.conn) }

// RetryAuthClient returns the generated client of the connection, as RetryKVClient does.
func RetryAuthClient(c *Client) pb.AuthClient { return pb.NewAuthClient(c.conn) }

// RetryMaintenanceClient returns a generated client on conn, which comes from Client.Dial or is the client's own connection.
func RetryMaintenanceClient(_ *Client, conn *grpc.ClientConn) pb.MaintenanceClient {
	return pb.NewMaintenanceClient(conn)
}

// SetLogger sets gRPC's process-wide logger. Call it before any use of gRPC.
//
// Deprecated: use grpclog.SetLoggerV2.
func SetLogger(l grpclog.LoggerV2) { grpclog.SetLoggerV2(l) }
