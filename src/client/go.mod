module quoin.dev/client

go 1.26.0

require (
	go.uber.org/zap v1.28.0
	google.golang.org/grpc v1.86.0
	google.golang.org/protobuf v1.36.12
	quoin.dev/api v0.7.0
	quoin.dev/pkg v0.7.0
)

require go.yaml.in/yaml/v3 v3.0.6 // indirect

require (
	github.com/coreos/go-semver v0.3.1 // indirect
	github.com/google/btree v1.1.3
	github.com/planetscale/vtprotobuf v0.6.1-0.20240319094008-0393e58bdf10 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	golang.org/x/net v0.65.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20261208174415-ec42e8b014cb // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261208174415-ec42e8b014cb // indirect
)
