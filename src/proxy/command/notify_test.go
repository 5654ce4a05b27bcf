package command_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

// quoin-proxy@.service has Type=notify, so systemd kills an instance that does not report that it is ready.
func TestEveryServerNotifiesSystemd(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no datagram Unix sockets")
	}
	for _, server := range []string{"gateway", "grpc-proxy", "v2"} {
		t.Run(server, func(t *testing.T) {
			member, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer member.Close()
			dir, err := os.MkdirTemp("", "quoin") // On macOS, t.TempDir is too long for a socket.
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			manager, err := net.ListenPacket("unixgram", filepath.Join(dir, "n"))
			if err != nil {
				t.Fatal(err)
			}
			defer manager.Close()
			cmd := exec.Command(os.Args[0])
			cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+manager.LocalAddr().String(),
				asProgram+"="+server+" start --listen-addr=127.0.0.1:0 --endpoints="+member.Addr().String())
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Wait()
			defer cmd.Process.Kill()
			if err := manager.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
				t.Fatal(err)
			}
			state := make([]byte, 100)
			if n, _, err := manager.ReadFrom(state); err != nil || string(state[:n]) != "READY=1" {
				t.Errorf("systemd received %q, %v", state[:n], err)
			}
		})
	}
}
