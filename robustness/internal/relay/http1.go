package relay

import (
	"bufio"
	"io"
	"net/http"
)

// maxErrorBytes is how much of an error response is examined.
const maxErrorBytes = 1 << 10

// decodeRequests observes HTTP/1 requests until the input is something else.
func (p *pipe) decodeRequests(in *bufio.Reader) {
	for id := uint32(0); ; id++ {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		call := p.begin(id, r.Method, r.URL.Path, false)
		if call.method == Watch {
			p.passWatch()
		}
		if _, err := io.Copy(&call.requests, r.Body); err != nil {
			return
		}
	}
}

// decodeResponses observes HTTP/1 responses until the input is something else. A call that becomes a WebSocket stays open.
func (p *pipe) decodeResponses(in *bufio.Reader) {
	for id := uint32(0); ; {
		if _, err := in.Peek(1); err != nil {
			return
		}
		call := p.find(id)
		if call == nil {
			return
		}
		r, err := http.ReadResponse(in, &http.Request{Method: call.verb})
		if err != nil || r.StatusCode == http.StatusSwitchingProtocols {
			return
		}
		if r.StatusCode < http.StatusOK {
			continue
		}
		var failure []byte
		var body io.Writer = &call.responses
		if r.StatusCode != http.StatusOK {
			failure, _ = io.ReadAll(io.LimitReader(r.Body, maxErrorBytes)) // The copy below reports an error.
			if len(failure) == 0 {
				failure = []byte(r.Status)
			}
			body = io.Discard
		}
		if _, err := io.Copy(body, r.Body); err != nil {
			return
		}
		p.end(id, string(failure))
		id++
	}
}
