package console_test

import (
	"os"
	"strings"
	"testing"
)

func TestTop(t *testing.T) {
	if os.Getenv("QUOIN_E2E_ETCD") != "" {
		t.Skip("etcd does not report its clients and keys")
	}
	f := newFixture(t, 1)
	const key = "/shop/<b>\x1b"
	for range 30 {
		f.put(key, strings.Repeat("v", 1e5))
	}
	f.put("/shop/other", strings.Repeat("v", 1e6))
	f.openConsole()
	f.run("overview", func(*testing.T) {
		f.visit("top?window=15m&sort=bytes")
		f.see("[aria-label=Clients] td", "Put /shop/")
		f.see("[aria-label^=Space] td", "2.9 MB")
		f.audit("top-busy")
	})
	f.run("a key links to its page", func(*testing.T) {
		f.click(".choices a", "space")
		f.see(".choices [aria-current]", "space")
		f.click("#load a", `"/shop/<b>\x1b"`)
		f.see("#value", "vvv")
	})
}
