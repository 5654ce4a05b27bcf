package agent

import (
	"context"
	"io"
	"os"
	"sync/atomic"
)

// A spool is a pipe through a file, for one writer and one reader. The writer never waits for the reader. So a slow upload does not
// keep the member's snapshot open, which would make its database grow.
type spool struct {
	ctx      context.Context // ends the reader's wait, and must end if the writer fails
	file     *os.File
	grown    chan struct{} // has room for one signal
	written  atomic.Int64
	finished atomic.Bool
	read     int64
}

func (s *spool) Write(p []byte) (int, error) {
	n, err := s.file.WriteAt(p, s.written.Load())
	s.written.Add(int64(n))
	select {
	case s.grown <- struct{}{}:
	default:
	}
	return n, err
}

// finish lets the reader reach io.EOF.
func (s *spool) finish() {
	s.finished.Store(true)
	close(s.grown)
}

func (s *spool) Read(p []byte) (int, error) {
	for s.ctx.Err() == nil {
		finished := s.finished.Load() // before written, which is then final
		if ready := s.written.Load() - s.read; ready > 0 {
			n, err := s.file.ReadAt(p[:min(int64(len(p)), ready)], s.read)
			s.read += int64(n)
			return n, err
		}
		if finished {
			return 0, io.EOF
		}
		select {
		case <-s.grown:
		case <-s.ctx.Done():
		}
	}
	return 0, s.ctx.Err()
}
