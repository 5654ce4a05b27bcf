// Package early catches SIGINT and SIGTERM from the start of the process. Importing it is what catches them.
//
// Initializing a program's packages takes milliseconds, and much longer on a busy node. Until then, the runtime would die from the
// signal, or exit with code 2 as PID 1. Go initializes a package once its imports are, so this one must import little.
package early

import (
	"context"

	"quoin.dev/proxy/internal/stopsignal"
)

var stopped, _ = stopsignal.Notify(context.Background())

// Context returns a context that ends with the first signal. The second one ends the process.
func Context() context.Context { return stopped }
