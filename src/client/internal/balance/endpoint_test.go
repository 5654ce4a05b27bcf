package balance_test

import (
	"strings"
	"testing"

	"quoin.dev/client/internal/balance"
)

func TestParse(t *testing.T) {
	tcp := func(address, serverName string, s balance.Security) balance.Endpoint {
		return balance.Endpoint{Network: "tcp", Address: address, Authority: address, ServerName: serverName, Security: s}
	}
	socket := func(path, authority string, s balance.Security) balance.Endpoint {
		return balance.Endpoint{Network: "unix", Address: path, Authority: authority, ServerName: "localhost", Security: s}
	}
	for text, want := range map[string]balance.Endpoint{
		"127.0.0.1:2379":          tcp("127.0.0.1:2379", "127.0.0.1", balance.AsConfigured),
		":2379":                   {Network: "tcp", Address: ":2379", Authority: "localhost:2379", ServerName: "localhost"},
		"db.example:2379":         tcp("db.example:2379", "db.example", balance.AsConfigured),
		"db.example:2379/":        tcp("db.example:2379", "db.example", balance.AsConfigured),
		" \tdb.example:2379\r\n":  tcp("db.example:2379", "db.example", balance.AsConfigured),
		"db.example:etcd-client":  tcp("db.example:etcd-client", "db.example", balance.AsConfigured),
		"http:2379":               tcp("http:2379", "http", balance.AsConfigured),
		"member":                  tcp("member", "member", balance.AsConfigured),
		"http://localhost:2379":   tcp("localhost:2379", "localhost", balance.Plain),
		" http://localhost:2379 ": tcp("localhost:2379", "localhost", balance.Plain),
		"HTTPS://DB.example:1":    tcp("DB.example:1", "DB.example", balance.TLS),
		"https://db.example:1/":   tcp("db.example:1", "db.example", balance.TLS),
		"https://db.example:1/a?": tcp("db.example:1", "db.example", balance.TLS),
		"http://u:pw@db:1":        tcp("db:1", "db", balance.Plain),

		"[::1]:2379":                  tcp("[::1]:2379", "::1", balance.AsConfigured),
		"https://[::1]:2379/":         tcp("[::1]:2379", "::1", balance.TLS),
		"[fe80::1%eth0]:2379":         tcp("[fe80::1%eth0]:2379", "fe80::1", balance.AsConfigured),
		"[fe80::1%25eth0]:2379":       tcp("[fe80::1%eth0]:2379", "fe80::1", balance.AsConfigured),
		"http://[fe80::1%eth0]:2379":  tcp("[fe80::1%eth0]:2379", "fe80::1", balance.Plain),
		"http://[fe80::1%252]:2379/x": tcp("[fe80::1%2]:2379", "fe80::1", balance.Plain),

		"unix:run/m0.sock":       socket("run/m0.sock", "m0.sock", balance.AsConfigured),
		"UNIX:///run/m0.sock":    socket("/run/m0.sock", "m0.sock", balance.AsConfigured),
		"unix://localhost:12345": socket("localhost:12345", "localhost:12345", balance.AsConfigured),
		"unixs:///run/m0.sock/":  socket("/run/m0.sock", "m0.sock", balance.TLS),
		"unix:/run/first one":    socket("/run/first one", "localhost", balance.AsConfigured),
		"unix:@abstract":         socket("@abstract", "localhost", balance.AsConfigured),
	} {
		if got, err := balance.ParseEndpoint(text); err != nil || got != want {
			t.Errorf("Parse(%q) = %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	for text, mistake := range map[string]string{
		"":                        "the host is missing",
		":":                       "the host is missing",
		"http://":                 "the host is missing",
		"unix:":                   "the socket path is missing",
		"unix://":                 "the socket path is missing",
		"ftp://host:1":            "unknown scheme",
		"http:localhost:2379":     "want http://host:port",
		"a b:1":                   "invalid character ' '",
		"host/path":               "invalid character '/'",
		`"localhost:2379"`:        `invalid character '"'`,
		"\ufefflocalhost:2379":    `invalid character '\ufeff'`,
		"a:1,b:1":                 "a single endpoint, not a list",
		"http://a:1,http://b:1":   "a single endpoint, not a list",
		"a:b:1":                   "too many colons",
		"::1":                     "[::1]:2379",
		"http://fd00::1":          "[fd00::1]:2379",
		"::1:2379":                "needs brackets",
		"host:65536":              "port 65536 is out of range",
		"https://host:0":          "port 0 is out of range",
		"http://me:secret/@host":  "the port is not a valid number",
		"ftp://me:secret@host:12": `endpoint "ftp://host:12"`,
	} {
		got, err := balance.ParseEndpoint(text)
		if err == nil || !strings.Contains(err.Error(), mistake) || strings.Contains(err.Error(), "secret") {
			t.Errorf("Parse(%q) = %+v, %v; want an error with %q", text, got, err, mistake)
		}
	}
}

func TestCheckPort(t *testing.T) {
	for text, missing := range map[string]bool{
		"localhost": true, "http://localhost": true, "https://localhost:": true, "[::1]": true, "http://[::1]": true,
		"localhost:1": false, "http://[::1]:1": false, "unix:/run/m0.sock": false,
	} {
		e, err := balance.ParseEndpoint(text)
		if err != nil {
			t.Error(err)
		} else if err := e.CheckPort(); (err != nil) != missing {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// What an endpoint is shown as means the same endpoint.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"db.example:2379/", " http://u:pw@[fe80::1%25eth0]:1/x", "unixs:///run/m0.sock", "[::1%lo]:1", "::1", "a:1,b:1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		e, err := balance.ParseEndpoint(text)
		if err != nil || e.CheckPort() != nil {
			return
		}
		if again, err := balance.ParseEndpoint(e.String()); err != nil || again != e {
			t.Errorf("%q is %+v, and %q is %+v, %v", text, e, e.String(), again, err)
		}
	})
}
