//go:build !linux

package lab

import "net"

func dialer(net.Conn, []*Member) *Member { return nil }
