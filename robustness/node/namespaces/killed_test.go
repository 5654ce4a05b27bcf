//go:build linux

package namespaces

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"quoin.dev/quoin/robustness/node"
)

// labVariable holds the path of a log file. If it is set, the test binary acts as a lab that starts one process and waits for it.
const labVariable = "QUOIN_TEST_LAB"

func TestMain(m *testing.M) {
	if log := os.Getenv(labVariable); log != "" {
		runLab(log)
	}
	if len(os.Args) == 2 && os.Args[1] == "sleep" {
		time.Sleep(time.Hour)
	}
	os.Exit(m.Run())
}

// runLab starts a process, prints its PID and the name of the lab's link, and waits for the process to exit.
func runLab(log string) {
	h, err := New()
	if err != nil {
		panic(err)
	}
	n, err := h.New(context.Background(), "n")
	if err != nil {
		panic(err)
	}
	if err := n.Start(context.Background(), node.Command{Binary: os.Args[0], Args: []string{"sleep"}, LogFile: log}); err != nil {
		panic(err)
	}
	fmt.Println(n.PID(), h.link())
	<-n.Ended()
}

func TestNothingOutlivesALabThatIsKilled(t *testing.T) {
	if err := Check(); err != nil {
		t.Skip(err)
	}
	lab := exec.Command(os.Args[0])
	lab.Env = append(os.Environ(), labVariable+"="+filepath.Join(t.TempDir(), "log"))
	out, err := lab.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := lab.Start(); err != nil {
		t.Fatal(err)
	}
	var pid int
	var link string
	line, err := bufio.NewReader(out).ReadString('\n')
	if _, scanErr := fmt.Sscan(line, &pid, &link); err != nil || scanErr != nil {
		t.Fatalf("the lab said %q (%v, %v)", line, err, scanErr)
	}
	if _, err := netlink.LinkByName(link); err != nil {
		t.Errorf("the link of the lab: %v", err)
	}
	if err := lab.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = lab.Wait() // the error only reports the kill
	deadline := time.Now().Add(20 * time.Second)
	for {
		_, linkErr := netlink.LinkByName(link)
		if errors.As(linkErr, new(netlink.LinkNotFoundError)) && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("process %d or link %s is there 20 s after the end of the lab", pid, link)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
