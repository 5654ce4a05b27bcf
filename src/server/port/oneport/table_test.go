package oneport

import (
	"testing"

	. "github.com/onsi/gomega"
	"golang.org/x/net/http2"
)

// TestHeaderTableChangesWhileAnswersAreWritten guards against GO-2026-6617: a client that resized the table of header
// compression while answers were on their way could end the process.
func TestHeaderTableChangesWhileAnswersAreWritten(t *testing.T) {
	w := NewWithT(t)
	s := serveBoth(t, listenLoopback(t))
	c := speakTo(t, s.Addr())
	const requests = 2000
	open := make(chan struct{}, 50) // fewer than the server takes at a time
	written := make(chan error, 1)
	go func() {
		written <- func() error {
			for i := range uint32(requests) {
				open <- struct{}{}
				size := http2.Setting{ID: http2.SettingHeaderTableSize, Val: i % 2 * 4096}
				if err := c.frames.WriteSettings(size); err != nil {
					return err
				}
				request := http2.HeadersFrameParam{StreamID: 2*i + 1, BlockFragment: headers("/"), EndStream: true, EndHeaders: true}
				if err := c.frames.WriteHeaders(request); err != nil {
					return err
				}
			}
			return nil
		}()
	}()
	for answered := 0; answered < requests; {
		frame, err := c.frames.ReadFrame()
		w.Expect(err).NotTo(HaveOccurred(), "after %d answers", answered)
		if h, ok := frame.(*http2.MetaHeadersFrame); ok {
			w.Expect(h.PseudoValue("status")).To(Equal("200"))
			answered++
			<-open
		}
	}
	w.Expect(<-written).To(Succeed())
}
