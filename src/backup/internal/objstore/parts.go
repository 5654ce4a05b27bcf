package objstore

import (
	"cmp"
	"context"
	"io"

	"golang.org/x/sync/errgroup"
)

// An upload holds (parallelParts+1) * partBytes = 40 MiB. All parts but the last have the same size, which some stores require.
const (
	partBytes     = 10 << 20
	parallelParts = 3
)

// fill reads until buffer is full or r ends. Unlike io.ReadFull, it tells the end of r from an io.ErrUnexpectedEOF that r returns.
func fill(ctx context.Context, r io.Reader, buffer []byte) (data []byte, last bool, err error) {
	for filled := 0; filled < len(buffer); {
		if err := ctx.Err(); err != nil {
			return nil, false, err
		}
		n, err := r.Read(buffer[filled:])
		if filled += n; err == io.EOF {
			return buffer[:filled], true, nil
		} else if err != nil {
			return nil, false, sourceError{err}
		}
	}
	return buffer, false, nil
}

// firstPart reads up to sizeBytes. Its buffer grows as needed, since most objects are small.
func firstPart(ctx context.Context, r io.Reader, sizeBytes int) (data []byte, last bool, err error) {
	for size := 8 << 10; !last && err == nil && len(data) < sizeBytes; size *= 8 {
		buffer := make([]byte, min(size, sizeBytes))
		var more []byte
		more, last, err = fill(ctx, r, buffer[copy(buffer, data):])
		data = buffer[:len(data)+len(more)]
	}
	return data, last, err
}

// sendParts calls send for first and for the rest of r, in parts of the same size, and returns their count. Up to parallel calls run
// while it reads the next part. All have ended when it returns.
func sendParts(ctx context.Context, first []byte, r io.Reader, parallel int, send func(ctx context.Context, index int, data []byte) error) (count int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	free := make(chan []byte, parallel+1)
	for next, last := first, false; len(next) > 0; {
		index, data := count, next
		group.Go(func() error {
			err := send(ctx, index, data)
			if err == nil { // after a failure the transport may still read the buffer
				free <- data
			}
			return err
		})
		if count++; last {
			break
		}
		select {
		case next = <-free:
		default:
			next = make([]byte, len(first))
		}
		next, last, err = fill(ctx, r, next)
	}
	if _, ok := err.(sourceError); ok {
		cancel()
		_ = group.Wait()
		return 0, err
	}
	return count, cmp.Or(group.Wait(), err)
}
