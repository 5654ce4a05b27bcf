package console_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/storage"
	"github.com/chromedp/chromedp"

	"quoin.dev/quoin/internal/chromium"
)

// recordResponses keeps all that the page fetches. DevTools has no body for a stream that was cancelled.
const recordResponses = `(original => {
	window.received = "";
	window.fetch = async (...args) => {
		const response = await original(...args);
		received += [...response.headers];
		const record = new TransformStream({transform(chunk, out) { received += new TextDecoder().decode(chunk); out.enqueue(chunk) }});
		return new Response(response.body.pipeThrough(record), response);
	};
})(fetch)`

func TestSession(t *testing.T) {
	f := newFixture(t, 1)
	pages := f.seed()
	must(f.client.AuthEnable(f.ctx()))(t)
	chromium.Call(f.Browser, cdppage.AddScriptToEvaluateOnNewDocument, cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: recordResponses})
	f.openConsole("--write", "--user=root:"+password)
	f.run("secrets", func(t *testing.T) {
		for _, p := range pages {
			f.show(p)
		}
		f.click("main button", "Defragment")
		f.see(".command", "ETCDCTL_USER=root ")
		if received := f.Text("received"); strings.Contains(received, password) || !strings.Contains(received, "ETCDCTL_USER=root") {
			t.Error("a response has the password, or was not recorded")
		}
		history := must(json.Marshal(chromium.Call(f.Browser, cdppage.GetNavigationHistory, cdp.Empty{})))(t)
		if urls := fmt.Sprint(f.Requests(), string(history), f.Text("document.body.innerHTML")); strings.Contains(urls, f.Text("sessionStorage.token.trim()")) {
			t.Error("the session is in a URL")
		}
		jar := chromium.Call(f.Browser, storage.GetCookies, storage.GetCookiesParams{})
		if len(jar.Cookies)+f.number("localStorage.length") > 0 {
			t.Errorf("there are cookies (%v) or local storage", jar.Cookies)
		}
	})
	f.run("new code", func(t *testing.T) {
		f.Text("sessionStorage.clear()")
		f.Open(f.origin + "/")
		f.fill("code", "wrong")
		f.click("main button", "Open")
		f.see(".error", "invalid, expired or already used")
		f.audit("login")
		f.TakeMessages() // about the status 401
		must(fmt.Fprintln(f.stdin))(t)
		_, code := f.readLink()
		f.fill("code", code)
		f.click("main button", "Open")
		f.see("h1", "Overview")
	})
	f.run("reload and second tab", func(*testing.T) {
		f.visit("key?key=" + configKey)
		f.Text("window.stale = true")
		f.Do(chromedp.Reload())
		f.wait("!window.stale")
		f.see("#value", "EUR")
		f.NewTab()
		f.Open(f.origin + "/#/key?key=" + configKey)
		f.see("#value", "EUR")
	})
	f.run("user limited to a prefix", func(t *testing.T) {
		f.openConsole("--write", "--user=shop:"+password)
		if url := f.Text("location.href"); strings.Contains(url, "code") {
			t.Errorf("the address is still %s", url)
		}
		f.see(".stamp", "")
		f.audit("limited")
		f.visit("keys")
		f.click("summary", "/shop/")
		f.click("summary", "config/")
		f.click("#tree a", "checkout")
		f.previewEdit("mine")
		f.confirm()
		f.see("#value", "mine")
		for _, address := range []string{"key?key=/registry/namespaces/shop", "search?prefix=/", "sizes", "watch?start=1"} {
			f.visit(address)
			f.see("main .error", "permission denied")
		}
		f.visit("users")
		for key, want := range map[string]string{"/shop/config/": "may write", "/registry/": "may not read"} {
			f.fill("key", key)
			f.click("main button", "Check")
			f.see("#can", want)
		}
	})
}
