// Package worker runs a load generator as a child process, so that its CPU time and garbage are its own.
//
// The parent writes a spec as JSON to the child's standard input, and closes that to stop the load early. The child prints one
// event a line. After an event with a request, it waits until the parent writes an empty JSON object.
package worker

import (
	"encoding/json"
	"errors"
	"io"
	"sync"
)

// event is a line that the child prints. The last one has a result or an error.
type event[R any] struct {
	Part      float64 `json:"part,omitempty"`
	Measuring bool    `json:"measuring,omitempty"`
	Request   string  `json:"request,omitempty"`
	Result    *R      `json:"result,omitempty"`
	Error     string  `json:"error,omitempty"`
}

// Parent is the child's side of the protocol.
type Parent struct {
	// Stop is closed when the parent wants the load to stop, or has exited.
	Stop <-chan struct{}

	replies chan struct{}
	mu      sync.Mutex // serializes lines
	out     *json.Encoder
}

func (p *Parent) send(e any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.out.Encode(e) // this fails only if the parent has exited, which closes Stop
}

// Progress reports the part of the load that is done, from 0 to 1. measuring is true once, when the measured window opens.
func (p *Parent) Progress(part float64, measuring bool) {
	p.send(event[struct{}]{Part: part, Measuring: measuring})
}

// Request asks the parent to do something, and waits until it has. Only one request may be pending.
func (p *Parent) Request(name string) error {
	p.send(event[struct{}]{Request: name})
	select {
	case <-p.replies:
		return nil
	case <-p.Stop:
		return errors.New("stopped while waiting for " + name)
	}
}

// Serve is the main function of a child. It returns the exit code.
func Serve[S, R any](in io.Reader, out io.Writer, run func(S, *Parent) (*R, error)) int {
	stop := make(chan struct{})
	p := &Parent{Stop: stop, replies: make(chan struct{}, 1), out: json.NewEncoder(out)}
	input := json.NewDecoder(in)
	var spec S
	if err := input.Decode(&spec); err != nil {
		p.send(event[R]{Error: "reading the spec: " + err.Error()})
		return 1
	}
	go func() {
		defer close(stop)
		for input.Decode(&struct{}{}) == nil {
			p.replies <- struct{}{}
		}
	}()
	result, err := run(spec, p)
	if err != nil {
		p.send(event[R]{Error: err.Error()})
		return 1
	}
	p.send(event[R]{Result: result})
	return 0
}
