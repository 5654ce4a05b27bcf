// Package browser drives a headless Chromium from tests, through the DevTools protocol.
package browser

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

// Browser is one Chromium process. It is not safe for concurrent use, and sees events only while a method runs.
type Browser struct {
	// T is the test that errors fail. Subtests that share the browser set it.
	T *testing.T
	// Requests are the URLs that were requested since Open, Complaints the console messages and exceptions.
	Requests, Complaints []string
	// OnEvent, if set, sees every event. It must not call the browser.
	OnEvent func(method string, params json.RawMessage)

	in      *bufio.Reader
	out     *os.File
	last    int
	session string
	loaded  int
}

// answer is a message of the browser: an answer if it has an ID, else an event.
type answer struct {
	ID     int             `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
	Result json.RawMessage `json:"result"`
	Error  *struct {
		Message string `json:"message"`
	} `json:"error"`
}

// Start opens a browser with an empty tab, and kills it after limit. The test is skipped where there is none.
func Start(t *testing.T, limit time.Duration) *Browser {
	t.Helper()
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		t.Skip("there is no Chromium here (Debian: apt-get install chromium)")
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	cmd := exec.CommandContext(ctx, path, "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		// Chromium contacts its vendor on its own, and tests stay on loopback.
		"--disable-background-networking", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
		"--disable-ipc-flooding-protection", "--hide-scrollbars", "--remote-debugging-pipe", "--user-data-dir="+t.TempDir(), "about:blank")
	// What other processes of the browser still write would hold up Wait.
	cmd.WaitDelay = time.Second
	toBrowser, out := pipe(t)
	in, fromBrowser := pipe(t)
	cmd.ExtraFiles = []*os.File{toBrowser, fromBrowser}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	toBrowser.Close()
	fromBrowser.Close()
	b := &Browser{T: t, in: bufio.NewReaderSize(in, 1<<20), out: out}
	t.Cleanup(func() {
		b.end()
		_ = cmd.Wait() // it ends by itself after Browser.close, or by the deadline
		cancel()
	})
	b.NewTab()
	return b
}

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}

// end asks the browser to end, and reads until it has.
func (b *Browser) end() {
	fmt.Fprintf(b.out, `{"id":1000000,"method":"Browser.close"}`+"\x00")
	for {
		if _, err := b.in.ReadBytes(0); err != nil {
			return
		}
	}
}

// NewTab opens a tab and directs all further calls to it. The result closes it and returns to the previous tab.
func (b *Browser) NewTab() (closeTab func()) {
	b.T.Helper()
	previous := b.session
	b.session = ""
	var target struct {
		TargetID string `json:"targetId"`
	}
	b.Call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var session struct {
		SessionID string `json:"sessionId"`
	}
	b.Call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &session)
	b.session = session.SessionID
	for _, domain := range []string{"Page", "Runtime", "Log", "Network"} {
		b.Call(domain+".enable", nil, nil)
	}
	return func() {
		b.session = ""
		b.Call("Target.closeTarget", map[string]any{"targetId": target.TargetID}, nil)
		b.session = previous
		b.Call("Page.bringToFront", nil, nil)
	}
}

// Call calls a method of the protocol and decodes its answer into result, unless that is nil.
func (b *Browser) Call(method string, params map[string]any, result any) {
	b.T.Helper()
	if err := b.call(method, params, result); err != nil {
		b.T.Fatalf("%s: %v", method, err)
	}
}

// call waits for the answer; events that come before it are noted.
func (b *Browser) call(method string, params map[string]any, result any) error {
	b.T.Helper()
	b.last++
	message := map[string]any{"id": b.last, "method": method, "params": params}
	if params == nil {
		message["params"] = map[string]any{}
	}
	if b.session != "" {
		message["sessionId"] = b.session
	}
	data, err := json.Marshal(message)
	if err != nil {
		b.T.Fatal(err)
	}
	if _, err := b.out.Write(append(data, 0)); err != nil {
		b.T.Fatalf("%s: %v", method, err)
	}
	for {
		a := b.next()
		if a.ID != b.last {
			continue
		}
		if a.Error != nil {
			return errors.New(a.Error.Message)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(a.Result, result)
	}
}

// ReadUntil reads events until done reports true.
func (b *Browser) ReadUntil(done func() bool) {
	b.T.Helper()
	for !done() {
		b.next()
	}
}

// next is the next message; the end of the browser ends the test.
func (b *Browser) next() answer {
	b.T.Helper()
	data, err := b.in.ReadBytes(0)
	if err != nil {
		b.T.Fatalf("the browser has ended: %v", err)
	}
	var a answer
	if err := json.Unmarshal(bytes.TrimSuffix(data, []byte{0}), &a); err != nil {
		b.T.Fatal(err)
	}
	if a.Method != "" && b.OnEvent != nil {
		b.OnEvent(a.Method, a.Params)
	}
	switch a.Method {
	case "Page.loadEventFired":
		b.loaded++
	case "Network.requestWillBeSent":
		var p struct{ Request struct{ URL string } }
		_ = json.Unmarshal(a.Params, &p) // an empty address is not the one of the page, and fails the test
		b.Requests = append(b.Requests, p.Request.URL)
	case "Runtime.exceptionThrown", "Runtime.consoleAPICalled", "Log.entryAdded":
		b.Complaints = append(b.Complaints, string(a.Params))
	}
	return a
}
