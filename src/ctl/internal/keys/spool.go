package keys

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/mvccpb"
)

// spoolMemoryBytes is how much a spool holds in memory before it moves to a file.
const spoolMemoryBytes = 8 << 20

// A spool is a list of key-value pairs that may be larger than the memory. The zero value is empty. Its file has no name, so the
// values do not outlive the process, however that ends.
type spool struct {
	// inMemory keeps all of it in memory. Then it need not be closed.
	inMemory bool

	file      *os.File
	fileBytes int64
	tail      []byte // what follows the file's content
}

func (s *spool) add(kv *mvccpb.KeyValue) (err error) {
	s.tail = binary.AppendUvarint(s.tail, uint64(proto.Size(kv)))
	if s.tail, err = (proto.MarshalOptions{}).MarshalAppend(s.tail, kv); err != nil {
		return err
	}
	if s.inMemory || len(s.tail) < spoolMemoryBytes {
		return nil
	}
	if err := s.flush(); err != nil {
		return fmt.Errorf("cannot keep the keys in a temporary file: %w; set TMPDIR to a directory with free space", err)
	}
	return nil
}

func (s *spool) flush() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "quoinctl-keys-"); err != nil {
			return err
		}
		_ = os.Remove(s.file.Name()) // Windows refuses, so close tries again
	}
	n, err := s.file.Write(s.tail)
	s.fileBytes, s.tail = s.fileBytes+int64(n), s.tail[:0]
	return err
}

// size returns the offset of the next pair.
func (s *spool) size() int64 { return s.fileBytes + int64(len(s.tail)) }

func (s *spool) close() {
	if s.file != nil {
		_, _ = s.file.Close(), os.Remove(s.file.Name()) // its content is no longer needed
	}
	*s = spool{inMemory: s.inMemory}
}

// section returns a reader of the pairs between two offsets. Nothing may be added while it is in use.
func (s *spool) section(from, to int64) *spoolReader {
	var parts []io.Reader
	if from < s.fileBytes {
		parts = append(parts, io.NewSectionReader(s.file, from, min(to, s.fileBytes)-from))
	}
	if to > s.fileBytes {
		parts = append(parts, bytes.NewReader(s.tail[max(from-s.fileBytes, 0):to-s.fileBytes]))
	}
	return &spoolReader{bufio.NewReaderSize(io.MultiReader(parts...), 32<<10)}
}

type spoolReader struct{ in *bufio.Reader }

// next returns the next pair, or nil at the end.
func (r *spoolReader) next() (*mvccpb.KeyValue, error) {
	size, err := binary.ReadUvarint(r.in)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	encoded := make([]byte, size)
	if _, err := io.ReadFull(r.in, encoded); err != nil {
		return nil, err
	}
	kv := new(mvccpb.KeyValue)
	return kv, proto.Unmarshal(encoded, kv)
}

// each calls visit for every pair, and stops at the first error.
func (s *spool) each(visit func(*mvccpb.KeyValue) error) error {
	for r := s.section(0, s.size()); ; {
		kv, err := r.next()
		if kv == nil || err != nil {
			return err
		}
		if err := visit(kv); err != nil {
			return err
		}
	}
}
