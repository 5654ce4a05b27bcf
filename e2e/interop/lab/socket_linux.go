package lab

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// dialer returns the member that has dialed an accepted IPv4 connection, or nil if none has or the connection is closed.
func dialer(conn net.Conn, members []*Member) *Member {
	inode, err := socketInode(conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr))
	if err != nil {
		return nil
	}
	socket := fmt.Sprintf("socket:[%d]", inode)
	isSocket := func(file string) bool {
		target, _ := os.Readlink(file)
		return target == socket
	}
	for _, m := range members {
		if files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.PID())); slices.ContainsFunc(files, isSocket) {
			return m
		}
	}
	return nil
}

// diagRequest is the kernel's nlmsghdr, followed by its inet_diag_req_v2.
type diagRequest struct {
	header           syscall.NlMsghdr
	family, protocol uint8
	_                [2]byte
	states           uint32
	fromPort, toPort [2]byte
	fromIP, toIP     [16]byte
	_                uint32
	cookie           uint64
}

// socketInode looks up one socket, as sock_diag(7) describes. Reading /proc/net/tcp instead is too slow while many clusters run.
func socketInode(from, to *net.TCPAddr) (uint32, error) {
	const sockDiagByFamily, inodeOffset = 20, syscall.SizeofNlMsghdr + 68
	r := diagRequest{family: syscall.AF_INET, protocol: syscall.IPPROTO_TCP, states: ^uint32(0), cookie: ^uint64(0)}
	r.header = syscall.NlMsghdr{Len: uint32(binary.Size(r)), Type: sockDiagByFamily, Flags: syscall.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(r.fromPort[:], uint16(from.Port))
	binary.BigEndian.PutUint16(r.toPort[:], uint16(to.Port))
	copy(r.fromIP[:], from.IP.To4())
	copy(r.toIP[:], to.IP.To4())
	request, err := binary.Append(nil, binary.NativeEndian, r)
	if err != nil {
		return 0, err
	}
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return 0, err
	}
	defer syscall.Close(fd)
	if _, err := syscall.Write(fd, request); err != nil {
		return 0, err
	}
	response := make([]byte, 512)
	n, err := syscall.Read(fd, response)
	if err != nil {
		return 0, err
	}
	if n < inodeOffset+4 || binary.NativeEndian.Uint16(response[4:]) != sockDiagByFamily {
		return 0, errors.New("no such socket")
	}
	return binary.NativeEndian.Uint32(response[inodeOffset:]), nil
}
