//go:build !linux

package scratch

import "syscall"

func childAttributes() *syscall.SysProcAttr { return nil }
