package scratch

import "syscall"

// childAttributes makes a child die with this process, even after SIGKILL. In a group of its own, it does not see the terminal's
// signals, so an interruption is never reported as its failure.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// ownerAttributes are for a child that must outlive this process to remove its files.
func ownerAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
