package command_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/command"
)

// saved returns a text in the forms in which editors and PowerShell save it.
func saved(t *testing.T, text string) map[string]string {
	t.Helper()
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{
		"as it is": text, "CRLF": windows, "byte-order mark": "\ufeff" + windows, "UTF-16": utf16,
		"no final newline": strings.TrimSuffix(text, "\n"), "no empty lines at the end": strings.TrimRight(text, "\n"),
	}
}

func TestTxnInTextOfEditors(t *testing.T) {
	s := startServer(t)
	const text = "mod(\"k\") > \"0\"\n\nput k \"é 1\"\n\nput k 2\nget k\n\n"
	s.run(text, "txn")
	want := s.asked()
	for name, form := range saved(t, text) {
		if r := s.run(form, "txn"); r.code != 0 || r.stderr != "" {
			t.Errorf("%s: %+v", name, r)
		}
		if got := s.asked(); len(got) != 1 || !proto.Equal(got[0], want[0]) {
			t.Errorf("%s: sent %v, want %v", name, got, want)
		}
	}
	// Ctrl-D gives up what somebody types.
	if r := s.run("\n\nget a\n", "txn", "-i"); r.code != 3 || len(s.asked()) > 0 {
		t.Errorf("%+v", r)
	}
}

func TestPasswordInTextOfEditors(t *testing.T) {
	for name, form := range saved(t, "pässword\n") {
		s := startServer(t)
		if r := s.run(form, "user", "add", "u", "--interactive=false"); r.code != 0 || r.stderr != "" {
			t.Errorf("%s: %+v", name, r)
		}
		checkAsked(t, s, &pb.AuthUserAddRequest{Name: "u", Password: "pässword", Options: &authpb.UserAddOptions{}})
	}
}

func TestWatchLinesInTextOfEditors(t *testing.T) {
	for name, form := range saved(t, "# a comment\nwatch ä --prev-kv=yes -- false\n") {
		s := startServer(t)
		s.changes = []*pb.WatchResponse{put}
		r := runProcess(command.Process{
			Env: []string{"ETCDCTL_ENDPOINTS=" + s.address}, Stdin: strings.NewReader(form), Args: []string{"watch", "-i"},
		})
		if r.code == 0 || strings.Contains(r.stderr, "Invalid") {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestPasswordInAnotherEncoding(t *testing.T) {
	s := startServer(t)
	for stdin, want := range map[string]string{"p\xe4ss\n": "not UTF-8", "p\x00w\x00\n\x00": "NUL byte"} {
		if r := s.run(stdin, "user", "add", "u", "--interactive=false"); r.code == 0 || !strings.Contains(r.stderr, want) {
			t.Errorf("%q: %+v", stdin, r)
		}
	}
	checkAsked(t, s)
}

func TestCommentsInTxn(t *testing.T) {
	s := startServer(t)
	if r := s.run("# when it is there\nmod(\"k\") > \"0\"\n# then\n\n  # get it\nget k --keys-only=on\n\n", "txn"); r.code != 0 {
		t.Errorf("%+v", r)
	}
	if got := s.asked(); len(got) != 1 || len(got[0].(*pb.TxnRequest).GetCompare()) != 1 || len(got[0].(*pb.TxnRequest).GetSuccess()) != 1 {
		t.Errorf("sent %v", got)
	}
}

// An editor or a web page turns --prefix into a word, which would be the end of a range.
func TestDashesOfEditors(t *testing.T) {
	s := startServer(t)
	for _, dash := range []string{"\u2013", "\u2013-", "\u2014", "\u2212"} {
		if r := s.run("", "del", "k", dash+"prefix"); r.code != 128 || !strings.Contains(r.stderr, "write --prefix") {
			t.Errorf("%q: %+v", dash, r)
		}
	}
	if r := s.run("\n\ndel k \u2013prefix\n", "txn"); r.code != 128 || !strings.Contains(r.stderr, "write --prefix") {
		t.Errorf("%+v", r)
	}
	checkAsked(t, s)
	if r := s.run("", "put", "k", "\u2013value"); r.code != 0 {
		t.Errorf("%+v", r)
	}
}

// A value is data: not a byte of it may change, whatever it looks like.
func TestValuesStayAsTheyAre(t *testing.T) {
	s := startServer(t)
	for value, warning := range map[string]string{
		"a\r\n":               "",
		"\x00\x01":            "",
		"a\x00b\x00":          "",
		"\ufeffa":             "byte-order mark",
		"\xff\xfea\x00\n\x00": "byte-order mark",
	} {
		r := s.run(value, "put", "k")
		if r.code != 0 || r.stdout != "OK\n" || !strings.Contains(r.stderr, warning) || warning == "" != (r.stderr == "") {
			t.Errorf("%q: %+v", value, r)
		}
		checkAsked(t, s, &pb.PutRequest{Key: []byte("k"), Value: []byte(value)})
	}
}

func TestLinesInAnotherEncoding(t *testing.T) {
	s := startServer(t)
	for stdin, args := range map[string]string{
		"\n\x00g\x00e\x00t\x00 \x00k\x00\n\x00\n\x00": "txn", // UTF-16 without a byte-order mark
		"w\x00a\x00t\x00c\x00h\x00 \x00k\x00\n\x00":   "watch -i",
		"\nput k \"caf\xe9\"\n\n":                     "txn", // Windows-1252
	} {
		if r := s.run(stdin, strings.Fields(args)...); r.code != 3 || !strings.Contains(r.stderr, " as UTF-8") {
			t.Errorf("%q: %+v", stdin, r)
		}
	}
	checkAsked(t, s)
}

func TestCommentsInVariables(t *testing.T) {
	s, commentedOut := startServer(t), startServer(t)
	env := []string{"ETCDCTL_ENDPOINTS=" + s.address + " # was " + commentedOut.address, "ETCDCTL_USER=u:a # b"}
	if r := runWith(env, "", "get", "k"); r.code != 0 || r.stderr != "" {
		t.Errorf("%+v", r)
	}
	checkAsked(t, s, &pb.AuthenticateRequest{Name: "u", Password: "a # b"}, &pb.RangeRequest{Key: []byte("k")})
	checkAsked(t, commentedOut)
	r := runWith([]string{"ETCDCTL_CACERT=ca.pem # ours"}, "", "get", "k", "--endpoints", s.address)
	if r.code == 0 || !strings.Contains(r.stderr, "inline comment is treated as part of the value") {
		t.Errorf("%+v", r)
	}
}

func TestFailedLoginNamesSpacesOrQuotesAroundThePassword(t *testing.T) {
	s, file := startServer(t), filepath.Join(t.TempDir(), "password")
	s.loginErr = rpctypes.ErrGRPCAuthFailed
	for password, wantHint := range map[string]bool{"a b\n": false, "a b  \n": true, "'a'": true} {
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
		r := s.run("", "get", "k", "--user=u", "--password-file", file)
		if r.code == 0 || strings.Contains(r.stderr, "spaces around the password") != wantHint {
			t.Errorf("%q: %+v", password, r)
		}
	}
}
