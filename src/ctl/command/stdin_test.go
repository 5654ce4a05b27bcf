package command_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "quoin.dev/api/etcdserverpb"
)

func TestLimitsOfStdin(t *testing.T) {
	const mib = 1 << 20
	comment := func(bytes int) string { return "#" + strings.Repeat("x", bytes-2) + "\n" }
	for name, c := range map[string]struct {
		args, variable, stdin string
		refusal               string // "" if the request is sent
	}{
		"a value":                  {args: "put k", stdin: comment(2*mib - 100)},
		"too large a value":        {args: "put k", stdin: comment(8*mib + 1), refusal: "larger than 8 MiB"},
		"raised by the flag":       {args: "put k --max-request-bytes=10000000", stdin: comment(9 * mib)},
		"raised by the variable":   {args: "put k", variable: "ETCDCTL_MAX_REQUEST_BYTES=1e7", stdin: comment(9 * mib)},
		"a transaction":            {args: "txn", stdin: comment(8*mib-3*64) + "\n\n\n"},
		"too large a transaction":  {args: "txn", stdin: comment(8*mib-3*64+1) + "\n\n\n", refusal: "larger than 8 MiB"},
		"lines":                    {args: "txn", stdin: strings.Repeat("#\n", 131072-3) + "\n\n\n"},
		"too many lines":           {args: "txn", stdin: strings.Repeat("#\n", 131072-2) + "\n\n\n", refusal: "more than 131072 lines"},
		"words":                    {args: "txn", stdin: "\nput" + strings.Repeat(" a", 9999) + "\n\n"},
		"too many words":           {args: "txn", stdin: "\nput" + strings.Repeat(" a", 10000) + "\n\n", refusal: "more than 10000 words"},
		"too long a line of watch": {args: "watch -i", stdin: comment(8*mib + 1), refusal: "larger than 8 MiB"},
		"a password":               {args: "get k --user=u", stdin: comment(64 << 10)},
		"too long a password":      {args: "get k --user=u", stdin: comment(64<<10 + 1), refusal: "larger than 64 KiB"},
	} {
		s := startServer(t, grpc.MaxRecvMsgSize(16*mib))
		r := runWith([]string{"ETCDCTL_ENDPOINTS=" + s.address, c.variable}, c.stdin, strings.Fields(c.args)...)
		wantSent := c.refusal == ""
		if (r.code == 0) != wantSent || (len(s.asked()) > 0) != wantSent || !strings.Contains(r.stderr, c.refusal) {
			t.Errorf("%s: exit code %d, %.200s", name, r.code, r.stderr)
		}
	}
}

func TestLimitOfWatches(t *testing.T) {
	const refusal = "more than 16384 watches"
	long := "watch " + strings.Repeat("k", 1<<20-len("watch ")) + "\n"
	for _, c := range []struct {
		stdin, flag string
		watches     int
		want        string
	}{
		{stdin: strings.Repeat("watch k\n", 16385), watches: 16384, want: refusal},
		{stdin: strings.Repeat(long, 9), watches: 8, want: refusal},
		{stdin: strings.Repeat(long, 9), flag: "--max-request-bytes=3000000", watches: 9, want: "EOF"},
	} {
		s := startServer(t)
		r := s.run(c.stdin, strings.Fields("watch -i "+c.flag)...)
		got := 0
		for _, request := range s.asked() {
			if _, ok := request.(*pb.WatchRequest); ok {
				got++
			}
		}
		if got != c.watches || !strings.Contains(r.stderr, c.want) {
			t.Errorf("started %d watches, want %d and %q: %.200s", got, c.watches, c.want, r.stderr)
		}
	}
}
