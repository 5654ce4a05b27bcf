package peer

import (
	"bytes"
	"slices"
	"testing"
)

// sizeRecorder notes the size of each buffer that a frame is read into.
type sizeRecorder struct {
	*bytes.Reader
	sizes []int
}

func (r *sizeRecorder) Read(p []byte) (int, error) {
	r.sizes = append(r.sizes, int(r.Size())-r.Len()+len(p))
	return r.Reader.Read(p)
}

func TestFrameGrowsAsItArrives(t *testing.T) {
	for _, c := range []struct {
		claimed, sent int
		want          []int
	}{
		{1 << 20, 1 << 20, []int{growBytes, 1 << 20}},
		{64 << 20, growBytes / 2, []int{growBytes}},
		{64 << 20, growBytes, []int{growBytes, 2 << 20}},
		{64 << 20, 2 << 20, []int{growBytes, 2 << 20, 4 << 20}},
	} {
		r := &sizeRecorder{Reader: bytes.NewReader(make([]byte, c.sent))}
		_, err := newFrameReader(r).bytes(c.claimed)
		if got := slices.Compact(r.sizes); !slices.Equal(got, c.want) || (err == nil) != (c.sent == c.claimed) {
			t.Errorf("%+v: buffers %v, error %v", c, got, err)
		}
	}
}
