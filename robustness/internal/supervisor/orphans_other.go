//go:build !linux

package supervisor

import "syscall"

// ChildAttr gives a child its own process group, out of the reach of Ctrl-C.
func ChildAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// There is no portable way to find a descendant that has left the process group.

func adoptOrphans()   {}
func children() []int { return nil }
