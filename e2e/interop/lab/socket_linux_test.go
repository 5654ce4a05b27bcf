package lab

import (
	"net"
	"syscall"
	"testing"
)

func TestSocketInode(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	conn, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	defer conn.Close()
	file, err := conn.(*net.TCPConn).File()
	must(t, err)
	defer file.Close()
	info, err := file.Stat()
	must(t, err)

	got, err := socketInode(conn.LocalAddr().(*net.TCPAddr), conn.RemoteAddr().(*net.TCPAddr))
	if want := info.Sys().(*syscall.Stat_t).Ino; err != nil || uint64(got) != want {
		t.Errorf("got inode %d and error %v, want %d", got, err, want)
	}
}
