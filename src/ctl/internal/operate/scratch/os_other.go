//go:build !linux

package scratch

import "syscall"

func childAttributes() *syscall.SysProcAttr { return nil }

func ownerAttributes() *syscall.SysProcAttr { return nil }
