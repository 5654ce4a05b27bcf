package apptest

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"

	"quoin.dev/quoin/robustness/history"
)

// The variables through which the command finds the lab.
const urlVariable, tokenVariable = "QUOIN_LAB_URL", "QUOIN_LAB_TOKEN"

// reply is the body of a response of the control API.
type reply struct {
	Message string `json:"message"`
	// Endpoints are the client URLs of the members that the fault targets.
	Endpoints []string `json:"endpoints,omitempty"`
	// Reached is set after healing, and reports whether the fault reached a client.
	Reached *bool `json:"reached,omitempty"`
}

// control serves the command's requests for faults.
type control struct {
	token string
	// takeOver stops the schedule, and waits for it.
	takeOver func()

	mu       sync.Mutex // serializes the requests, and guards the fields below
	injector *injector
	closed   bool
}

// startSchedule injects faults until due is done, and returns a function that waits until the last one is healed. If its parent ctx is
// done, that fault stays active.
func (c *control) startSchedule(ctx, due context.Context, s schedule) (wait func()) {
	holds, stopHolding := context.WithCancel(ctx)
	waits, stopWaiting := context.WithCancel(due)
	var running sync.WaitGroup
	running.Go(func() { s.run(ctx, holds, waits, c.injector) })
	c.takeOver = func() {
		if waits.Err() == nil && len(s.kinds) > 0 {
			c.injector.timeline.note("the command controls the faults from now on")
		}
		stopWaiting()
		stopHolding()
		running.Wait()
	}
	return running.Wait
}

// close stops the schedule and rejects further requests. The caller then owns the injector.
func (c *control) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.takeOver()
}

// handler runs requests under ctx, so that a caller that disconnects leaves no fault half injected.
func (c *control) handler(ctx context.Context) http.Handler {
	mux := http.NewServeMux()
	for pattern, action := range map[string]func(context.Context, *injection) (reply, error){
		"/inject/{fault}": c.inject, "/heal": c.heal, "/heal/{fault}": c.heal, "/snapshot": c.snapshot,
	} {
		mux.HandleFunc("POST "+pattern, func(w http.ResponseWriter, r *http.Request) {
			code, body := c.serve(ctx, r, action)
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			_ = json.NewEncoder(w).Encode(body) // The caller may have exited.
		})
	}
	return mux
}

func (c *control) serve(ctx context.Context, r *http.Request, action func(context.Context, *injection) (reply, error)) (int, reply) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+c.token)) != 1 {
		return http.StatusUnauthorized, reply{Message: "send the header `Authorization: Bearer $" + tokenVariable + "`"}
	}
	k, err := Find(r.PathValue("fault"))
	if err != nil && r.PathValue("fault") != "" {
		return http.StatusNotFound, reply{Message: err.Error()}
	}
	prefix := r.URL.Query().Get("key")
	if prefix != "" && k.Name != lostLease {
		return http.StatusBadRequest, reply{Message: "only " + lostLease + " takes a key"}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.takeOver(); ctx.Err() != nil || c.closed {
		return http.StatusServiceUnavailable, reply{Message: "the run is stopping"}
	}
	switch body, err := action(ctx, &injection{kind: k, prefix: prefix}); {
	case isUnmet(err):
		return http.StatusConflict, reply{Message: err.Error()}
	case err != nil:
		return http.StatusInternalServerError, reply{Message: err.Error()}
	default:
		return http.StatusOK, body
	}
}

// requireHealthy fails if a fault needs healing.
func (c *control) requireHealthy(ctx context.Context) error {
	if f := c.injector.active; f != nil && !f.kind.oneShot {
		return unmet(f.kind.Name + " is still active: run `quoin-lab heal` first")
	}
	return c.injector.heal(ctx)
}

func (c *control) inject(ctx context.Context, asked *injection) (reply, error) {
	in, k := c.injector, asked.kind
	if err := c.requireHealthy(ctx); err != nil {
		return reply{}, err
	}
	if err := in.inject(ctx, asked); err != nil {
		in.skipped[k.Name] = err.Error()
		return reply{}, fmt.Errorf("cannot inject %s: %w", k.Name, err)
	}
	f := in.active.state()
	return reply{Message: cmp.Or(f.Proof, f.Detail), Endpoints: c.endpoints(f)}, nil
}

// heal heals the active fault, unless the request names another one.
func (c *control) heal(ctx context.Context, asked *injection) (reply, error) {
	in, k := c.injector, asked.kind
	if in.active == nil {
		return reply{Message: "no fault is active"}, nil
	}
	if active := in.active.kind.Name; k.Name != "" && k.Name != active {
		return reply{}, unmet("the active fault is " + active + ": run `quoin-lab heal` without a name")
	}
	if err := in.heal(ctx); err != nil {
		return reply{}, err
	}
	f := in.faults[len(in.faults)-1]
	return reply{Message: f.Kind + " is healed", Endpoints: c.endpoints(f), Reached: new(f.Reached != "")}, nil
}

func (c *control) snapshot(ctx context.Context, _ *injection) (reply, error) {
	if err := c.requireHealthy(ctx); err != nil {
		return reply{}, err
	}
	if err := c.injector.saveSnapshot(ctx); err != nil {
		return reply{}, err
	}
	c.injector.timeline.note("saved a snapshot")
	return reply{Message: "saved a snapshot"}, nil
}

func (c *control) endpoints(f history.Fault) (urls []string) {
	for _, m := range c.injector.members {
		if slices.Contains(f.Members, m.Name) {
			urls = append(urls, m.ClientURL)
		}
	}
	return urls
}

// ErrNoLab means that the process does not run under `quoin-lab exec`.
var ErrNoLab = errors.New(urlVariable + " and " + tokenVariable + " do not name a lab: call this from a command that runs under `quoin-lab exec`")

// Request calls the control API of the lab that started this process. key is the prefix for lost-lease, or empty.
func Request(ctx context.Context, key string, path ...string) error {
	u, err := url.Parse(os.Getenv(urlVariable))
	if err != nil || u.Hostname() == "" || os.Getenv(tokenVariable) == "" {
		return ErrNoLab
	}
	u.RawQuery = url.Values{"key": {key}}.Encode()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, u.JoinPath(path...).String(), nil)
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+os.Getenv(tokenVariable))
	response, err := new(http.Transport).RoundTrip(r) // without proxies and redirects
	if err != nil {
		return fmt.Errorf("cannot reach the lab; check that `quoin-lab exec` still runs: %w", err)
	}
	defer response.Body.Close()
	var body reply
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil || response.StatusCode != http.StatusOK {
		return errors.New(cmp.Or(body.Message, "unexpected response: "+response.Status))
	}
	return nil
}
