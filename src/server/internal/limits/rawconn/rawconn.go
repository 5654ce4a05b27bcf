// Package rawconn reads and writes TCP sockets without telling Go's scheduler.
//
// The sockets of package net never block, but it reports each read and write as a system call that might. That wakes the runtime's
// monitor thread, which then polls every 20 µs and moves the processor to another thread if the call is still running. With small
// messages on busy CPUs, that costs a member up to a fifth of its CPU time.
package rawconn
