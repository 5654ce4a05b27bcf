package worker

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

// connect runs a child with the spec 20 in this process.
func connect(job Job, run func(int, *Parent) (*int, error)) (*int, error) {
	stdin, replies := io.Pipe()
	events, stdout := io.Pipe()
	defer replies.Close()
	defer events.Close()
	go func() {
		defer stdout.Close()
		Serve(io.MultiReader(strings.NewReader("20\n"), stdin), stdout, run)
	}()
	return follow[int](job, events, replies)
}

func TestEventsArriveInOrder(t *testing.T) {
	var calls []string
	job := Job{
		Progress:  func(float64) { calls = append(calls, "progress") },
		Measuring: func() { calls = append(calls, "measuring") },
		Request:   func(name string) error { calls = append(calls, name); return nil },
	}
	result, err := connect(job, func(spec int, p *Parent) (*int, error) {
		p.Progress(0.5, true)
		return new(spec + 1), errors.Join(p.Request("one"), p.Request("two"))
	})
	if err != nil || *result != 21 || !slices.Equal(calls, []string{"measuring", "progress", "one", "two"}) {
		t.Errorf("result %v, error %v, calls %q", result, err, calls)
	}
}

func TestErrorsOfBothSides(t *testing.T) {
	refused := errors.New("refused")
	_, err := connect(Job{}, func(int, *Parent) (*int, error) { return nil, refused })
	if err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("error of the child = %v", err)
	}
	_, err = connect(Job{Request: func(string) error { return refused }}, func(_ int, p *Parent) (*int, error) { return nil, p.Request("x") })
	if !errors.Is(err, refused) {
		t.Errorf("error of the parent = %v", err)
	}
}
