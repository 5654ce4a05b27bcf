package browser

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Open loads a URL and waits for its load event.
func (b *Browser) Open(url string) {
	b.T.Helper()
	b.Requests, b.Complaints = nil, nil
	before := b.loaded
	var r struct{ LoaderID string }
	b.Call("Page.navigate", map[string]any{"url": url}, &r)
	// There is no loader, and no load event, if only the fragment changes.
	b.ReadUntil(func() bool { return r.LoaderID == "" || b.loaded > before })
}

// Text evaluates a JavaScript expression in the page and returns its value as a string.
func (b *Browser) Text(expression string) string {
	b.T.Helper()
	value, err := b.evaluate(expression)
	if err != nil {
		b.T.Fatalf("%.500s: %v", expression, err)
	}
	return value
}

// Wait polls until an expression is truthy. It retries after errors, since the page may be loading.
func (b *Browser) Wait(expression string, limit time.Duration) {
	b.T.Helper()
	for deadline := time.Now().Add(limit); ; time.Sleep(10 * time.Millisecond) {
		value, err := b.evaluate("!!(" + expression + ")")
		if value == "true" {
			return
		}
		if time.Now().After(deadline) {
			b.T.Fatalf("%.500s is not true after %v (error: %v). The page reads:\n%.1500s", expression, limit, err, b.Text("document.body.innerText"))
		}
	}
}

func (b *Browser) evaluate(expression string) (string, error) {
	b.T.Helper()
	var r struct {
		Result           struct{ Value string }
		ExceptionDetails json.RawMessage
	}
	err := b.call("Runtime.evaluate", map[string]any{"expression": "String(" + expression + ")", "returnByValue": true}, &r)
	if r.ExceptionDetails != nil {
		return "", fmt.Errorf("%.500s", r.ExceptionDetails)
	}
	return r.Result.Value, err
}

// Press presses and releases a key: a character, or a name such as "Tab".
func (b *Browser) Press(key string) {
	b.T.Helper()
	down := map[string]any{"type": "keyDown", "key": key}
	switch {
	case key == "Tab":
		down["windowsVirtualKeyCode"] = '\t'
	case key == "Enter":
		down["windowsVirtualKeyCode"], down["text"] = '\r', "\r"
	case len(key) == 1:
		down["text"] = key
	}
	b.Call("Input.dispatchKeyEvent", down, nil)
	b.Call("Input.dispatchKeyEvent", map[string]any{"type": "keyUp", "key": key}, nil)
}

// Mouse sends an event of the left button: mousePressed, mouseMoved or mouseReleased.
func (b *Browser) Mouse(kind string, x, y float64) {
	b.T.Helper()
	params := map[string]any{"type": kind, "x": x, "y": y, "button": "left", "buttons": 1, "clickCount": 1}
	b.Call("Input.dispatchMouseEvent", params, nil)
}

// Screen sets the size of the viewport and the color scheme, light or dark.
func (b *Browser) Screen(width, height int, phone bool, scheme string) {
	b.T.Helper()
	b.Call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": phone}, nil)
	b.Call("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
}

// Shoot writes a PNG of the whole page, or of the viewport.
func (b *Browser) Shoot(path string, whole bool) {
	b.T.Helper()
	var shot struct{ Data []byte }
	b.Call("Page.captureScreenshot", map[string]any{"captureBeyondViewport": whole, "format": "png"}, &shot)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		b.T.Fatal(err)
	}
	if err := os.WriteFile(path, shot.Data, 0o644); err != nil {
		b.T.Fatal(err)
	}
}
