module quoin.dev/storage

go 1.26.0

require (
	github.com/coreos/go-semver v0.3.1
	github.com/google/btree v1.1.3
	github.com/onsi/gomega v1.44.0
	github.com/planetscale/vtprotobuf v0.6.1-0.20240319094008-0393e58bdf10
	go.etcd.io/bbolt v1.5.1
	go.etcd.io/raft/v3 v3.7.0
	go.uber.org/zap v1.28.0
	golang.org/x/crypto v0.61.0
	golang.org/x/sys v0.51.0
	google.golang.org/protobuf v1.36.12
	quoin.dev/api v0.7.0
	quoin.dev/pkg v0.7.0
)

require (
	github.com/google/go-cmp v0.7.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20261208174415-ec42e8b014cb // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261208174415-ec42e8b014cb // indirect
	google.golang.org/grpc v1.86.0 // indirect
)
