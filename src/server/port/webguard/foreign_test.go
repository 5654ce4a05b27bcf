package webguard

import (
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"
)

type headers = map[string]string

const firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"

func TestRefuseForeignPages(t *testing.T) {
	const (
		served, foreign, rebound = http.StatusTeapot, http.StatusForbidden, http.StatusMisdirectedRequest
		get, post                = http.MethodGet, http.MethodPost
		address, named           = "http://192.0.2.1:2379", "http://other.example:2379"
	)
	for name, c := range map[string]struct {
		method, url string
		headers     headers
		want        int
	}{
		"a form of another site":    {post, address, headers{"Origin": "http://page.example"}, foreign},
		"a sandboxed page":          {post, address, headers{"Origin": "null"}, foreign},
		"a page on another port":    {post, "http://localhost:2379", headers{"Origin": "http://localhost:3000"}, foreign},
		"a read by another site":    {get, address, headers{"Origin": "http://page.example"}, foreign},
		"a preflight":               {http.MethodOptions, address, headers{"Origin": "http://page.example"}, foreign},
		"a script tag":              {get, "http://localhost", headers{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "no-cors"}, foreign},
		"a form that navigates":     {post, "http://localhost", headers{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}, foreign},
		"a page over TLS":           {post, "https://other.example", headers{"Origin": "https://page.example"}, foreign},
		"a socket of another site":  {get, address, headers{"Upgrade": "websocket", "Origin": "http://page.example"}, foreign},
		"a socket of a local page":  {get, address, headers{"Upgrade": "websocket", "Origin": "http://localhost", "User-Agent": firefox}, foreign},
		"a rebound write":           {post, named, headers{"Origin": named}, rebound},
		"a rebound read":            {get, named, headers{"User-Agent": firefox}, rebound},
		"a rebound read, disguised": {get, named, headers{"User-Agent": "curl/8", "Accept-Language": "*"}, rebound},
		"a rebound socket":          {get, named, headers{"Upgrade": "websocket", "Origin": named, "User-Agent": firefox}, rebound},

		"a browser at an address":      {get, address, headers{"User-Agent": firefox}, served},
		"a browser at an IPv6 address": {get, "http://[::1]:2379", headers{"User-Agent": firefox}, served},
		"a browser at a listed name":   {get, "http://Store.example", headers{"User-Agent": firefox}, served},
		"a browser over TLS":           {get, "https://other.example", headers{"User-Agent": firefox}, served},
		"a link on another site":       {get, "http://localhost", headers{"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Mode": "navigate"}, served},
		"a page of the server":         {post, address, headers{"Origin": address, "User-Agent": firefox}, served},

		"curl":                 {post, named, headers{"User-Agent": "curl/8"}, served},
		"Prometheus":           {get, named, headers{"User-Agent": "Prometheus/3.5.0", "Accept-Encoding": "gzip"}, served},
		"PowerShell":           {get, named, headers{"User-Agent": "Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.4.0"}, served},
		"a monitoring service": {get, named, headers{"User-Agent": "Mozilla/5.0 (compatible; Monitor/2.0)"}, served},
		"Node.js":              {get, named, headers{"Accept-Language": "*", "Sec-Fetch-Mode": "cors"}, served},
		"Deno":                 {get, named, headers{"Accept-Language": "*", "Accept-Encoding": "gzip,br"}, served},
		"a localized program":  {post, named, headers{"Accept-Language": "en-US"}, served},

		"a socket without an origin":     {get, named, headers{"Upgrade": "websocket"}, served},
		"a socket that names its target": {get, named, headers{"Upgrade": "websocket", "Origin": named}, served},
		"a socket with a bare host":      {get, named, headers{"Upgrade": "websocket", "Origin": "other.example:2379"}, served},
		"a socket that names localhost":  {get, named, headers{"Upgrade": "websocket", "Origin": "http://localhost/"}, served},
		"a socket behind nginx":          {get, "http://upstream", headers{"Upgrade": "websocket", "Origin": named}, served},
		"a socket behind a balancer":     {get, address, headers{"Upgrade": "websocket", "Origin": named, "X-Forwarded-For": "192.0.2.9"}, served},
	} {
		t.Run(name, func(t *testing.T) {
			r, response := httptest.NewRequest(c.method, c.url+"/", nil), httptest.NewRecorder()
			for name, value := range c.headers {
				r.Header.Set(name, value)
			}
			next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(served) })
			RefuseForeignPages([]string{"store.example:2379"}, next).ServeHTTP(response, r)
			NewWithT(t).Expect(response.Code).To(Equal(c.want))
		})
	}
}
