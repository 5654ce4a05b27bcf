// Package order defines the protocol between the lab and the gate, a container's entry point.
package order

// Paths in a container, and the gate's exit code if it cannot exec the command.
const (
	Program    = "/program"
	Gate       = "/gate"
	Dir        = "/lab"
	SocketName = "gate"
	Socket     = Dir + "/" + SocketName
	GateFailed = 125
)

// Order is the command that the gate execs. It is sent as JSON, after one byte that carries the log's file descriptor.
type Order struct {
	Name      string // argv[0]
	Args, Env []string
}
