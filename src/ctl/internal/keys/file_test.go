package keys

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/pkg/input"
)

var testRules = FileRules{Record: input.Limit{What: "one key", Bytes: 4 << 10}}

func describePair(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%q=%q@%x", kv.Key, kv.Value, kv.Lease)
}

// readPairs returns the keys of a file, in the order in which they would be written.
func readPairs(text string, rules FileRules) (pairs []string, err error) {
	f, err := ReadFile(strings.NewReader(text), rules)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	err = f.sorted.each(func(kv *mvccpb.KeyValue) error {
		pairs = append(pairs, describePair(kv))
		return nil
	})
	return pairs, err
}

func exportOf(t *testing.T, kvs ...*mvccpb.KeyValue) string {
	t.Helper()
	get := func(context.Context, string, ...client.OpOption) (*client.GetResponse, error) {
		return &client.GetResponse{Header: &pb.ResponseHeader{Revision: 1}, Kvs: kvs}, nil
	}
	var out bytes.Buffer
	if _, err := Export(t.Context(), pages.New(get, "", 0), &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestExportIsExact(t *testing.T) {
	parts := []string{"a", `"`, `\`, `\ud800`, "{", "}", "\n", "\r", "\x00", "\xff", "\ufeff", "\ufffd", "\u2028", "😀", "\xed\xa0\x80"}
	random := rand.New(rand.NewPCG(1, 2))
	text := func() (s string) {
		for range random.IntN(5) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	for range 2000 {
		kv := &mvccpb.KeyValue{Key: []byte("k" + text()), Value: []byte(text()), Lease: int64(random.Uint64())}
		file := exportOf(t, kv)
		if got, err := readPairs(file, testRules); err != nil || !slices.Equal(got, []string{describePair(kv)}) {
			t.Fatalf("%s became %q and then %s, %v", describePair(kv), file, got, err)
		}
	}
}

func TestEveryTruncationIsDetected(t *testing.T) {
	file := exportOf(t, &mvccpb.KeyValue{Key: []byte("a"), Value: []byte("é}")}, &mvccpb.KeyValue{Key: []byte("b")})
	for size := range len(file) - len("\n") {
		if got, err := readPairs(file[:size], testRules); err == nil {
			t.Errorf("%q is accepted as %s", file[:size], got)
		}
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	const a, b = `{"key":"a","value":"é😀"}`, `{"key":"b","value_base64":"/w==","lease":"7f"}`
	const begin, end = `{"quoin_export":"begin"}`, `{"quoin_export":"end"}`
	clean := strings.Join([]string{begin, a, b, end, ""}, "\n")
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(clean)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	want := []string{`"a"="é😀"@0`, `"b"="\xff"@7f`}
	for name, file := range map[string]string{
		"clean":                 clean,
		"no final line break":   strings.TrimSpace(clean),
		"Notepad":               "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"),
		"PowerShell":            string(wide),
		"blank lines":           strings.ReplaceAll(clean, "\n", " \n\n\t"),
		"indented by jq":        strings.NewReplacer("{", "{\n  ", `",`, "\",\n  ", "}", "\n}").Replace(clean),
		"an array":              "[\n" + strings.Join([]string{begin, a, b, end}, ",\n") + "\n]\n",
		"ASCII only":            strings.ReplaceAll(clean, "é😀", `\u00e9\ud83d\ude00`),
		"no marks and unsorted": b + "\n" + a,
		"two files of Notepad":  "\ufeff" + b + "\r\n\ufeff" + a + "\r\n",
		"two exports":           strings.Join([]string{begin, b, end, begin, a, end}, "\n"),
	} {
		if got, err := readPairs(file, testRules); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestMalformedFiles(t *testing.T) {
	const line = `{"key":"p/a","value":""}`
	rules := testRules
	rules.Prefix = "p/"
	largest := `{"key":"p/a","value":"` + strings.Repeat("v", int(rules.Record.Bytes)-len(line)) + `"}`
	if _, err := readPairs(largest, rules); err != nil {
		t.Errorf("the largest record: %v", err)
	}
	for _, c := range []struct{ file, want string }{
		{"", "has no keys"},
		{strings.Replace(largest, "vv", "vvv", 1), "line 1 is larger than 4 KiB"},
		{line + "\n\n" + line, "line 3 repeats the key of line 1"},
		{line + "\n" + line[:15], "line 2 is incomplete"},
		{"[" + line, "truncated"},
		{line + "\n<<<<<<< HEAD\n", "line 2 is not of the form"},
		{line + "\n" + `{"quoin_export":"end"}`, "beginning is missing"},
		{`{"quoin_export":"begin"}` + "\n" + `{"quoin_export":"begin"}`, "begins in line 1 is truncated"},
		{`{"quoin_export":"v2"}`, `must be "begin" or "end"`},
		{`{"key":"q","value":""}`, "does not begin with p/"},
		{`{"key":"p/a"}`, `either "value"`},
		{`{"key":"p/a","value":"","value_base64":"eA=="}`, `either "value"`},
		{`{"key":"p/a","value":5}`, `"value" must be a string`},
		{`{"key":"p/a","value_base64":"%"}`, "base64"},
		{`{"key":"p/a","value":"","lease":"soon"}`, "hexadecimal"},
		{`{"key":"p/a","Value":""}`, "unknown field Value; write value"},
		{line + "\n\ufffd" + line, "line 2 is not of the form"},
		{`{"key":"","value":""}`, "the key is empty"},
		{`{"key":"p/","value":"eA==","version":1}`, "unknown field"},
		{`{"key":"p/a","value":"1",` + "\n" + `"key":"p/b","value":"2"}`, "line 2 repeats the field key"},
		{`{"key":"p/a","value":"1","Value" :"2"}`, "repeats the field Value"},
		{`{"key":"p/a","value":"` + "\xe9" + `"}`, "not UTF-8"},
		{`{"key":"p/a","value":"\ud83d"}`, "surrogate"},
		{`{"key":"p/a","value":"\ud83d \ude00"}`, "surrogate"},
		{`{"key":"p/a","value":"a` + "\n" + `b"}`, "line 1 ends inside a string"},
		{"{\x00\"\x00", "NUL byte"},
	} {
		if _, err := readPairs(c.file, rules); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: got %v, want %s", c.file, err, c.want)
		}
	}
}

func TestSorterMergesRunsAndLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	var s sorter
	defer s.spool.close()
	value := make([]byte, 64<<10)
	count := 3 * runBytes / len(value)
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(count) {
		if err := s.add(&mvccpb.KeyValue{Key: fmt.Appendf(nil, "%06d", i), Value: value}); err != nil {
			t.Fatal(err)
		}
	}
	next := 0
	err := s.each(func(kv *mvccpb.KeyValue) error {
		if string(kv.Key) != fmt.Sprintf("%06d", next) || len(kv.Value) != len(value) {
			return fmt.Errorf("got the key %s", kv.Key)
		}
		next++
		return nil
	})
	if err != nil || next != count {
		t.Errorf("after %d of %d keys: %v", next, count, err)
	}
	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil || len(s.spool.tail) > spoolMemoryBytes {
		t.Errorf("files: %v, %v; bytes in memory: %d", files, err, len(s.spool.tail))
	}
}

func TestRevisionsAreASet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var set Revisions
		var want [40]bool
		for range 6 {
			first := 1 + random.Int64N(34)
			span := Span{first, first + random.Int64N(4)}
			set = set.Add(span)
			for r := span.First; r <= span.Last; r++ {
				want[r] = true
			}
		}
		spans := 0
		for r, has := range want {
			if set.contains(int64(r)) != has {
				t.Fatalf("%s is wrong about %d", set, r)
			}
			if has && !want[r-1] {
				spans++
			}
		}
		if len(set) != spans {
			t.Fatalf("%s should have %d spans", set, spans)
		}
	}
}
