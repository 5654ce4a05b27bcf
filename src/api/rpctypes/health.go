package rpctypes

// QuorumHealthService is a service name for grpc.health.v1.Health/Check. A quoin member responds once a quorum has confirmed its
// leader and it has applied all committed entries. The check needs no credentials. etcd responds with NotFound.
const QuorumHealthService = "quorum"
