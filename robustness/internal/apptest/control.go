package apptest

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// The variables through which the command finds the lab.
const urlVariable, tokenVariable = "QUOIN_LAB_URL", "QUOIN_LAB_TOKEN"

// onDemandTimeout is how long a request waits for the precondition of its fault. A test may just have started its client.
const onDemandTimeout = 5 * time.Second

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
	// interrupt ends the request that is being served, and so leaves its fault active.
	interrupt func()
	// takenOver is set once the command has sent a request.
	takenOver atomic.Bool

	mu       sync.Mutex // serializes the requests, and guards the fields below
	injector *injector
	// stopFaults stops the lab's own faults, and waits for them.
	stopFaults func()
	closed     bool
}

func newControl(in *injector) *control {
	return &control{token: rand.Text(), interrupt: func() {}, injector: in, stopFaults: func() {}, closed: true}
}

// start runs the lab's own faults in the background, until the command takes over. That ends the context which they receive. They must
// then heal an active fault at once, unless ctx is done too. start returns a function that waits for them.
func (c *control) start(ctx context.Context, faults func(own context.Context)) (wait func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	own, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { faults(own) })
	c.stopFaults = func() { stop(); running.Wait() }
	c.closed = false
	return running.Wait
}

// close stops the lab's faults and rejects further requests. The caller then owns the injector.
func (c *control) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.stopFaults()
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
	if ctx.Err() != nil || c.closed {
		return http.StatusServiceUnavailable, reply{Message: "the run is stopping"}
	}
	if !c.takenOver.Swap(true) {
		c.injector.timeline.note("the command controls the faults from now on")
	}
	c.stopFaults()
	switch body, err := action(ctx, &injection{kind: k, prefix: prefix, timeout: onDemandTimeout}); {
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
