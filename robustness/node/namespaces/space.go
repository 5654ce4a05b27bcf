//go:build linux

package namespaces

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// namespace is a network namespace with a dedicated thread that never leaves it. That thread runs all operations inside the namespace. A
// process that it starts inherits the namespace, and is killed when the thread exits. The namespace is anonymous: once its thread and
// processes have exited and its file is closed, the kernel removes it with all its contents, even if the lab was killed.
type namespace struct {
	netns *os.File
	work  chan func()
	ended chan struct{}
}

// threadNetNSPath is the path of the calling thread's network namespace.
const threadNetNSPath = "/proc/thread-self/ns/net"

func newNamespace() (*namespace, error) {
	s := &namespace{work: make(chan func()), ended: make(chan struct{})}
	started := make(chan error)
	go s.run(started)
	if err := <-started; err != nil {
		return nil, fmt.Errorf("new network namespace: %w", err)
	}
	return s, nil
}

// run creates the namespace on a locked thread, sends the result to started, and then runs the functions from s.work.
func (s *namespace) run(started chan<- error) {
	runtime.LockOSThread() // left locked, so that the thread exits when this function returns
	if unix.Gettid() == unix.Getpid() {
		// The main thread represents the process in /proc, and Go never terminates it. Keep it locked, so that the retry gets another
		// thread.
		retry := make(chan error)
		go s.run(retry)
		err := <-retry
		runtime.UnlockOSThread()
		started <- err
		return
	}
	defer close(s.ended)
	err := unix.Unshare(unix.CLONE_NEWNET)
	if err == nil {
		s.netns, err = os.Open(threadNetNSPath)
	}
	started <- err
	if err != nil {
		return
	}
	for f := range s.work {
		f()
	}
}

// do runs f on the namespace's thread and returns its error.
func (s *namespace) do(f func() error) error {
	result := make(chan error, 1)
	s.work <- func() { result <- f() }
	return <-result
}

// close stops the thread, which kills the processes that it started. The namespace must not be used afterwards.
func (s *namespace) close() error {
	close(s.work)
	<-s.ended
	return s.netns.Close()
}

// open returns a new file that refers to the namespace.
func (s *namespace) open() (*os.File, error) {
	fd, err := unix.FcntlInt(s.netns.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open network namespace: %w", err)
	}
	return os.NewFile(uintptr(fd), s.netns.Name()), nil
}
