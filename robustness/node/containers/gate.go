package containers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"quoin.dev/quoin/robustness/node"
	"quoin.dev/quoin/robustness/node/containers/order"
)

// gate is the lab's side of the connection to a container's gate process. It serves one start.
type gate struct{ listener *net.UnixListener }

// gateTimeout bounds each wait during a start, such as for the gate to connect and to exec the node's binary.
const gateTimeout = 30 * time.Second

// listen creates the gate's socket in dir, which is mounted in the container.
func listen(dir string) (*gate, error) {
	path := filepath.Join(dir, order.SocketName)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	return &gate{l}, nil
}

func (g *gate) close() { _ = g.listener.Close() }

// accept waits for the gate to connect. It fails if the process exits first.
func (g *gate) accept(ctx context.Context, ended <-chan struct{}) (*net.UnixConn, error) {
	ctx, cancel := context.WithTimeout(ctx, gateTimeout)
	defer cancel()
	go func() {
		select {
		case <-ctx.Done():
		case <-ended:
		}
		g.close()
	}()
	conn, err := g.listener.AcceptUnix()
	if err != nil {
		return nil, fmt.Errorf("the container did not ask what to run: %w", err)
	}
	return conn, nil
}

// sendOrder sends the log file and the command to the gate, and waits until the gate has executed the command.
func sendOrder(ctx context.Context, conn *net.UnixConn, c node.Command) error {
	deadline := time.Now().Add(gateTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	log, err := os.OpenFile(c.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	data, err := json.Marshal(order.Order{Name: filepath.Base(c.Binary), Args: c.Args, Env: c.Env})
	if err != nil {
		return err
	}
	if _, _, err := conn.WriteMsgUnix([]byte{0}, unix.UnixRights(int(log.Fd())), nil); err != nil {
		return fmt.Errorf("send the log to the gate: %w", err)
	}
	if _, err := conn.Write(data); err != nil {
		return fmt.Errorf("send the order to the gate: %w", err)
	}
	if err := conn.CloseWrite(); err != nil {
		return err
	}
	// A successful exec closes the connection. On failure, the gate first writes its error.
	failure, err := io.ReadAll(conn)
	if len(failure) > 0 {
		return fmt.Errorf("the gate could not %s", failure)
	}
	return err
}
