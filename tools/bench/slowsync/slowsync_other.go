//go:build !linux

package slowsync

import (
	"errors"
	"time"
)

func run(time.Duration, []string) error { return errors.ErrUnsupported }
