//go:build linux

// Command gate is the entry point of the lab's containers. It receives a command from the lab and execs it. This lets the lab prepare the
// container's network before the command runs. The command also writes directly to the lab's log file, with no relay that could lose a
// line.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"quoin.dev/quoin/robustness/node/containers/order"
)

func main() {
	fmt.Fprintln(os.Stderr, "gate:", run())
	os.Exit(order.GateFailed)
}

// run returns only on failure, which it reports to the lab over the connection. A successful exec closes the connection.
func run() error {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: order.Socket, Net: "unix"})
	if err != nil {
		return err
	}
	err = execOrder(conn)
	_, _ = io.WriteString(conn, err.Error())
	return err
}

// execOrder execs the command that the lab sends. It returns only on failure.
func execOrder(conn *net.UnixConn) error {
	log, err := receiveFile(conn)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(conn)
	if err != nil {
		return err
	}
	var o order.Order
	if err := json.Unmarshal(data, &o); err != nil {
		return fmt.Errorf("order of %d bytes: %w", len(data), err)
	}
	for _, fd := range []int{1, 2} {
		if err := unix.Dup3(log, fd, 0); err != nil {
			return fmt.Errorf("use the log: %w", err)
		}
	}
	return fmt.Errorf("exec %s: %w", order.Program, syscall.Exec(order.Program, append([]string{o.Name}, o.Args...), o.Env))
}

// receiveFile receives the file descriptor that is attached to the first byte.
func receiveFile(conn *net.UnixConn) (fd int, err error) {
	oob := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.ReadMsgUnix(make([]byte, 1), oob)
	if err != nil {
		return 0, fmt.Errorf("receive the log: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(oob[:n])
	if err != nil || len(messages) != 1 {
		return 0, errors.Join(errors.New("the lab exited or sent no log file"), err)
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 1 {
		return 0, errors.Join(errors.New("the lab sent no log"), err)
	}
	unix.CloseOnExec(fds[0])
	return fds[0], nil
}
