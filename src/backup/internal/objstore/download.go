package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"quoin.dev/pkg/sleep"
)

// resumeAttempts bounds the requests in a row that get a broken download no further.
const resumeAttempts = 7

// firstResumePause doubles with each of them, which adds up to 16 s. Tests change it.
var firstResumePause = 250 * time.Millisecond

// A tail is the end of an object. A store that does not serve ranges starts it at 0, whatever was requested.
type tail struct {
	io.ReadCloser
	startBytes, objectBytes int64
}

// download yields io.EOF only after the whole object. It resumes after a failure, which is safe because objects never change.
type download struct {
	ctx   context.Context
	store *store
	name  string

	body                   io.ReadCloser
	readBytes, objectBytes int64
	failures               int // since the last progress
}

func (d *download) Read(p []byte) (int, error) {
	for {
		n, err := 0, d.ctx.Err()
		if err == nil {
			n, err = d.body.Read(p)
			d.readBytes += int64(n)
		}
		if n > 0 {
			d.failures = 0
		}
		switch {
		case err == nil:
			return n, nil
		case d.readBytes >= d.objectBytes && d.ctx.Err() == nil:
			return n, io.EOF
		}
		if err := d.resume(err); err != nil || n > 0 {
			return n, err
		}
	}
}

// resume replaces a body that has failed with cause.
func (d *download) resume(cause error) error {
	for {
		if cause == io.EOF || cause == io.ErrUnexpectedEOF {
			cause = fmt.Errorf("the download ended %d bytes early; try again", d.objectBytes-d.readBytes)
		}
		err := d.store.wrap(d.ctx, "read", d.name, cause)
		if d.ctx.Err() != nil || d.failures == resumeAttempts || Refused(err) || errors.Is(err, ErrNotFound) {
			return err
		}
		if d.failures++; d.failures > 1 {
			_ = sleep.For(d.ctx, firstResumePause<<(d.failures-2))
		}
		if cause = d.reopen(); cause == nil {
			return nil
		}
	}
}

func (d *download) reopen() error {
	_ = d.body.Close() // it has failed already
	t, err := d.store.backend.get(d.ctx, d.store.prefix+d.name, d.readBytes)
	if err != nil {
		return err
	}
	if t.objectBytes != d.objectBytes {
		err = fmt.Errorf("its size changed from %d to %d bytes during the download", d.objectBytes, t.objectBytes)
	} else {
		_, err = io.CopyN(io.Discard, t, d.readBytes-t.startBytes)
	}
	if err != nil {
		_ = t.Close()
		return err
	}
	d.body = t
	return nil
}

func (d *download) Close() error { return d.body.Close() }
