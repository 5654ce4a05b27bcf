//go:build !linux || race

package rawconn

import "net"

// Wrap returns c. The race detector needs package net, which tells it that a write happens before the read that receives it.
func Wrap(c net.Conn) net.Conn { return c }
