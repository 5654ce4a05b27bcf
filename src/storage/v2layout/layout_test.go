package v2layout_test

import (
	"testing"

	"quoin.dev/storage/v2layout"
)

func TestKeysAndPaths(t *testing.T) {
	l := v2layout.Layout("/v2")
	for _, c := range []struct {
		path string
		dir  bool
		key  string
	}{
		{"/a/b", false, "/v2/a/b"},
		{"/a/b", true, "/v2/a/b/"},
		{"/", true, "/v2/"},
	} {
		key := l.File(c.path)
		if c.dir {
			key = l.Dir(c.path)
		}
		if path, dir := l.Path([]byte(c.key)); key != c.key || path != c.path || dir != c.dir {
			t.Errorf("%s (directory: %v) is %s, which is %s (%v)", c.path, c.dir, key, path, dir)
		}
	}
	if from, to := l.Dir("/"), l.End("/"); from != "/v2/" || to != "/v20" || l.Deletion() >= from || l.Order("/a") >= from || l.Expiring("/a") >= from {
		t.Errorf("the tree is from %s to %s, and what is beside it is not before it", from, to)
	}
}

func TestDecode(t *testing.T) {
	for value, want := range map[string]v2layout.Record{
		`{"value":"x"}`: {Value: "x"},
		`{"value":"x","action":"create","createdIndex":5,"silent":true}`: {Value: "x", Action: "create", Created: 5, Silent: true},
		`x`:                       {Value: "x"},
		``:                        {},
		`{}`:                      {Value: `{}`},
		`{"value":1}`:             {Value: `{"value":1}`},
		`{"value":"x"} {`:         {Value: `{"value":"x"} {`},
		`{"value":"x","other":1}`: {Value: `{"value":"x","other":1}`},
	} {
		if got := v2layout.Decode([]byte(value)); got != want {
			t.Errorf("%s: got %+v, want %+v", value, got, want)
		}
	}
	// Go 1.26 escapes the replacement character, and later versions do not. Both are the same JSON string.
	if got := v2layout.Encode(v2layout.Record{Value: "<&>\xff"}); got != `{"value":"<&>\ufffd"}` && got != "{\"value\":\"<&>\ufffd\"}" {
		t.Errorf("encoded %s", got)
	}
}
