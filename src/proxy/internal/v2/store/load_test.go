package store_test

import (
	"strings"
	"testing"

	"quoin.dev/proxy/internal/v2/store"
)

func TestLoad(t *testing.T) {
	s := open(t)
	change(t, s, store.Request{Path: "/a/b", Action: store.Set, Value: "new"})
	const exported = `{"key":"/a","dir":true}
{"key":"/a/b","value":"old"}
{"key":"/a/c","value":"old"}
{"key":"/lease","value":"x","expiration":"2290-05-08T23:12:31.16414959Z"}
{"key":"/over","dir":true,"expiration":"2020-05-08T23:12:31.16414959Z"}
{"key":"/over/x","value":"x"}
{"key":"/queue","dir":true,"inOrder":1000000000}
{"key":"/queue/00000000001000000000","value":"job"}
`
	for _, want := range []store.Loaded{{Created: 4, Existing: 2, Expired: 2}, {Existing: 6, Expired: 2}} {
		if got, err := s.Load(within(t), strings.NewReader(exported)); err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
	if e, err := s.Get(within(t), "/a/b", false); err != nil || *e.Node.Value != "new" {
		t.Errorf("what was there: %s, %v", text(e), err)
	}
	if e, err := s.Get(within(t), "/lease", false); err != nil || e.Node.TTL < 1e9 {
		t.Errorf("a key with a TTL: %s, %v", text(e), err)
	}
	if e := change(t, s, store.Request{Path: "/queue", Action: store.Create, InOrder: true}); e.Node.Key != "/queue/00000000001000000001" {
		t.Errorf("the next in-order key: %s", text(e))
	}
	if _, err := s.Load(within(t), strings.NewReader(`{"key":`)); err == nil {
		t.Error("loaded half a line")
	}
}

func TestLoadRefusesWhatItCannotRead(t *testing.T) {
	s := open(t)
	const expired = `{"key":"/a","expiration":"2020-05-08T23:12:31Z"}`
	largest := strings.Repeat(" ", 32<<20-len(expired)) + expired
	if got, err := s.Load(within(t), strings.NewReader(largest+expired)); err != nil || got.Expired != 2 {
		t.Errorf("got %+v, %v", got, err)
	}
	for file, want := range map[string]string{
		" " + largest:                      "record 1: larger than 32 MiB",
		expired + "{\"key\":\"/caf\xe9\"}": "record 2: it is not UTF-8",
	} {
		if _, err := s.Load(within(t), strings.NewReader(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
