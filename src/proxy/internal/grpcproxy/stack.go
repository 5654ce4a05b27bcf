package grpcproxy

// callStackBytes makes the stack grow to the 16 KiB that a call to the cluster needs.
const callStackBytes = 8 << 10

// growStack grows the stack of a handler while it has few frames. The runtime would otherwise copy it deep inside the gRPC client, and the
// cost of a copy rises with the number of frames. Stream workers do not avoid that: the collector shrinks the stacks of idle ones.
//
//go:noinline
func growStack() {
	var frame [callStackBytes]byte
	keepFrame(frame[:])
}

// keepFrame keeps the compiler from removing the frame of growStack.
//
//go:noinline
func keepFrame([]byte) {}
