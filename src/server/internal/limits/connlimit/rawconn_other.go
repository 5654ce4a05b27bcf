//go:build !linux || race

package connlimit

import "net"

// WrapRaw returns c. The race detector needs package net, which tells it that a write happens before the read that receives it.
func WrapRaw(c net.Conn) net.Conn { return c }
