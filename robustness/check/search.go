package check

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
)

// rankBits is the number of low bits that are appended to the timestamps for Porcupine. They order steps with the same earliest time by
// position.
const rankBits = 20

type result int

const (
	found result = iota
	impossible
	undecided
)

// search looks for a linearization, using Porcupine.
type search struct {
	e              *evidence
	steps          []*step
	autoCompaction bool
	deepest        atomic.Pointer[searchNode]
}

// searchNode is a state that the search has reached, linked to the steps that led to it.
type searchNode struct {
	state  *model.State
	parent *searchNode
	via    *step
	depth  int
}

func (s *search) run(limit time.Duration) result {
	begin := &searchNode{state: model.New()}
	s.deepest.Store(begin)
	switch porcupine.CheckOperationsTimeout(s.model(begin), operations(s.steps), limit) {
	case porcupine.Ok:
		return found
	case porcupine.Illegal:
		return impossible
	default:
		return undecided
	}
}

// model returns the Porcupine model of a search that starts at begin.
func (s *search) model(begin *searchNode) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return begin },
		Step: func(state, input, _ any) (bool, any) {
			p, step := state.(*searchNode), input.(*step)
			next, err := s.try(p.state, step)
			if next == nil || err != nil {
				return false, nil
			}
			q := &searchNode{state: next, parent: p, via: step, depth: p.depth + 1}
			if deepest := s.deepest.Load(); deepest == nil || q.depth > deepest.depth {
				s.deepest.Store(q)
			}
			return true, q
		},
		Equal:             func(a, b any) bool { return a.(*searchNode).state.Equal(b.(*searchNode).state) },
		Hash:              func(state any) uint64 { return state.(*searchNode).state.Hash() },
		DescribeOperation: func(input, _ any) string { return input.(*step).text() },
		DescribeState:     func(state any) string { return state.(*searchNode).state.String() },
	}
}

// try applies a step to a state. If the step's position does not match the state's revision, it returns nil, nil. That is the most common
// rejection, so it builds no error.
func (s *search) try(state *model.State, step *step) (*model.State, error) {
	switch {
	case step.position == 0:
	case step.position%2 == 0 && state.Revision() != step.position/2-1, step.position%2 == 1 && state.Revision() != step.position/2:
		return nil, nil
	}
	next, err := state.Step(step.request, step.answer)
	for _, request := range step.alternatives {
		if err == nil {
			break
		}
		if other, failed := state.Step(request, step.answer); failed == nil {
			return other, nil
		}
	}
	if err != nil && s.autoCompaction && strings.Contains(step.answer.Error, "required revision has been compacted") {
		return state, nil
	}
	if err == nil && step.optional && s.e.complete() && next.Revision() != state.Revision() {
		return state, nil // the step did not take effect, or the event log would have its change
	}
	return next, err
}

func operations(steps []*step) []porcupine.Operation {
	list := make([]porcupine.Operation, len(steps))
	clients := 0
	for _, s := range steps {
		clients = max(clients, s.client+1)
	}
	for i, s := range steps {
		client := s.client
		if client < 0 {
			client = clients // implicit steps share a separate row in the visualization
		}
		list[i] = porcupine.Operation{
			ClientId: client, Input: s, Call: int64(s.earliest)<<rankBits + int64(s.rank), Return: int64(s.request.Return)<<rankBits + (1<<rankBits - 1),
		}
	}
	return list
}

// finding describes the deepest point that the search reached, and why it could not continue from there.
func (s *search) finding() history.Finding {
	last := s.deepest.Load()
	done := map[*step]bool{}
	for p := last; p.via != nil; p = p.parent {
		done[p.via] = true
	}
	rest := slices.DeleteFunc(slices.Clone(s.steps), func(x *step) bool { return done[x] })
	slices.SortStableFunc(rest, func(a, b *step) int { return cmp.Compare(a.request.Return, b.request.Return) })
	stuck := rest[0]
	f := history.Finding{At: stuck.request.Return}
	var reasons []string
	for _, x := range rest {
		if x.earliest > stuck.request.Return || len(reasons) == 3 {
			continue
		}
		if x.operation >= 0 {
			f.Operations = append(f.Operations, x.operation)
		}
		reasons = append(reasons, s.reason(last.state, x))
	}
	f.Text = fmt.Sprintf("expected a linearization of all operations; found none that continues after %d of %d, at revision %d: %s",
		last.depth, len(s.steps), last.state.Revision(), strings.Join(reasons, "; "))
	f.Picture = s.visualize(last, rest)
	return f
}

func (s *search) reason(state *model.State, x *step) string {
	name := "an unrequested change"
	if x.operation >= 0 {
		name = s.e.describeOp(x.operation)
	}
	next, err := s.try(state, x)
	switch {
	case err != nil:
		return fmt.Sprintf("%s: %v", name, err)
	case next != nil:
		return fmt.Sprintf("%s could be next, but leads to no linearization", name)
	case x.position%2 == 0:
		return fmt.Sprintf("%s committed revision %d, which is not the next one", name, x.position/2)
	default:
		return fmt.Sprintf("%s observed revision %d, not this one", name, x.position/2)
	}
}

const (
	visualizationName    = "linearizable.html"
	visualizationSteps   = 40 // on either side of the point where the search got stuck
	visualizationTimeout = 10 * time.Second
)

// visualize writes a visualization of the steps around the point where the search got stuck, and returns its file name. It returns "" if
// there is no run directory or the file cannot be written.
func (s *search) visualize(last *searchNode, rest []*step) string {
	if s.e.options.Dir == "" {
		return ""
	}
	begin := last
	var shown []*step
	for begin.via != nil && len(shown) < visualizationSteps {
		shown = append(shown, begin.via)
		begin = begin.parent
	}
	slices.Reverse(shown)
	slices.SortStableFunc(rest, func(a, b *step) int { return cmp.Compare(a.earliest, b.earliest) })
	shown = append(shown, rest[:min(len(rest), visualizationSteps)]...)
	var end time.Duration
	for _, x := range shown {
		if x.request.Return != never {
			end = max(end, x.request.Return)
		}
	}
	for i, x := range shown {
		if x.request.Return == never {
			copied := *x
			copied.request.Return = max(end, x.earliest)
			shown[i] = &copied
		}
	}
	sub := &search{e: s.e, steps: shown, autoCompaction: s.autoCompaction}
	start := &searchNode{state: begin.state}
	m := sub.model(start)
	_, info := porcupine.CheckOperationsVerbose(m, operations(shown), visualizationTimeout)
	if err := porcupine.VisualizePath(m, info, filepath.Join(s.e.options.Dir, visualizationName)); err != nil {
		return ""
	}
	return visualizationName
}
