package client

import (
	"errors"
	"io"

	pb "quoin.dev/api/etcdserverpb"
)

// RangeStreamResponse is a part of a GetStream, or the error that ended it.
type RangeStreamResponse struct {
	*pb.RangeResponse // nil with an error
	err               error
}

// Err returns the error that ended the stream. Nothing follows it.
func (r *RangeStreamResponse) Err() error { return r.err }

// GetStreamChan delivers the parts of a GetStream; see (*GetStream).Chan.
type GetStreamChan <-chan RangeStreamResponse

// Chan delivers the parts on a channel and closes it after the last part or an error. An error may replace an unread part. Call
// Chan once, instead of Recv. A caller that stops reading must Close the stream or cancel its context.
func (s *GetStream) Chan() GetStreamChan {
	parts := make(chan RangeStreamResponse, 1)
	go func() {
		defer close(parts)
		for {
			part, err := s.Recv()
			switch {
			case errors.Is(err, io.EOF):
				return
			case err != nil:
				// The reader may be gone, so do not block. But deliver the error, or a partial result would look complete.
				select {
				case <-parts:
				default:
				}
				parts <- RangeStreamResponse{err: err}
				return
			}
			select {
			case parts <- RangeStreamResponse{RangeResponse: part}:
			case <-s.inner.Done(): // Recv returns the cause
			}
		}
	}()
	return parts
}

// GetStreamToGetResponse merges the parts of a stream. If the stream fails, it returns only the error.
func GetStreamToGetResponse(stream GetStreamChan) (*GetResponse, error) {
	whole := &GetResponse{}
	for part := range stream {
		if part.err != nil {
			return nil, part.err
		}
		whole.Kvs = append(whole.Kvs, part.GetKvs()...)
		if part.GetHeader() != nil { // the last part describes the whole range
			whole.Header, whole.Count, whole.More = part.Header, part.Count, part.More
		}
	}
	return whole, nil
}
