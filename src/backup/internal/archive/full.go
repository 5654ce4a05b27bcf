package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"quoin.dev/backup/internal/catalog"
)

// Upload stores a snapshot under the ID of e. It returns a manifest with the object's name, size and keys, which the caller completes
// and passes to Commit. Until then the copy does not count.
func (a *Archive) Upload(ctx context.Context, t catalog.TimelineID, e catalog.Entry, snapshot io.Reader) (catalog.Manifest, error) {
	m := catalog.Manifest{Keys: a.Keyring.Keys()}
	m.Object = manifestName{t, kindFull, e}.object(m.Keys)
	stored, err := a.Keyring.Encrypt(snapshot)
	if err != nil {
		return m, err
	}
	counted := &countingReader{r: stored}
	err = a.put(ctx, m.Object, counted)
	m.Bytes = counted.bytes
	return m, err
}

// Commit writes the manifest of an uploaded copy. It retries for a while, since the copy is lost without it.
func (a *Archive) Commit(ctx context.Context, t catalog.TimelineID, c *catalog.Copy) error {
	return a.persist(ctx, manifestName{t, kindFull, c.Entry}, document{Manifest: new(c.Manifest)})
}

// Download writes the database of a copy to w, without the snapshot's checksum. It detects some damage only at the end.
func (a *Archive) Download(ctx context.Context, c *catalog.Copy, w io.Writer) error {
	what := "full copy " + c.Object
	r, err := a.open(ctx, what, c.Object)
	if err != nil {
		return err
	}
	defer r.Close()
	stored := &countingReader{r: r}
	plain, readErr := a.Keyring.Decrypt(stored, c.Keys)
	if readErr == nil {
		readErr, err = copyDatabase(w, plain, c.SHA256)
	}
	switch {
	case err != nil:
		return err
	case stored.err != nil && stored.err != io.EOF: // the transfer failed, which says nothing about the object
		return stored.err
	case stored.err == io.EOF && stored.bytes != c.Bytes:
		return &DamageError{what, sizeError(stored.bytes, c.Bytes)}
	case readErr != nil:
		return &DamageError{what, readErr}
	}
	return nil
}

var errChecksum = errors.New("its SHA-256 checksum differs from the manifest's")

func sizeError(found, expected int64) error {
	if found < expected {
		return fmt.Errorf("it is truncated to %d of %d bytes", found, expected)
	}
	return fmt.Errorf("it is longer than %d bytes", expected)
}

const copyBufferBytes = 1 << 20

// copyDatabase copies a snapshot except for its trailing checksum. That and the sum of what was copied must equal want.
func copyDatabase(w io.Writer, snapshot io.Reader, want string) (readErr, writeErr error) {
	sum, buffer, filled := sha256.New(), make([]byte, copyBufferBytes+sha256.Size), 0
	for readErr == nil {
		var n int
		n, readErr = snapshot.Read(buffer[filled:])
		if filled += n; filled < len(buffer) && readErr == nil {
			continue
		}
		body, hashed := buffer[:max(0, filled-sha256.Size)], make(chan struct{})
		go func() {
			sum.Write(body)
			close(hashed)
		}()
		_, writeErr = w.Write(body)
		if <-hashed; writeErr != nil {
			return nil, writeErr
		}
		filled = copy(buffer, buffer[len(body):filled])
	}
	if readErr != io.EOF {
		return readErr, nil
	}
	if hex.EncodeToString(sum.Sum(nil)) != want || hex.EncodeToString(buffer[:filled]) != want {
		return errChecksum, nil
	}
	return nil, nil
}

// countingReader remembers how much was read, and the last error.
type countingReader struct {
	r     io.Reader
	bytes int64
	err   error
}

func (c *countingReader) Read(p []byte) (n int, err error) {
	if c.err == nil {
		n, c.err = c.r.Read(p)
		c.bytes += int64(n)
	}
	return n, c.err
}
