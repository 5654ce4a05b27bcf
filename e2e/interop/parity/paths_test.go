package parity

import (
	"cmp"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so"

// openPath returns an address that leads to the member.
func (r *run) openPath(member string) string {
	proxy, mode, _ := strings.Cut(r.path, "-")
	switch proxy {
	case "direct":
		return member
	case "slow":
		return r.slowLink(member)
	}
	var module string
	if r.path == "nginx-tcp" {
		module = r.nginxStreamModule()
	}
	address, dir := lab.FreeAddress(r.t), r.t.TempDir()
	file, err := os.Create(filepath.Join(dir, "proxy.conf"))
	must(r.t, err)
	defer file.Close()
	must(r.t, template.Must(template.ParseFiles("testdata/"+proxy+".conf")).Execute(file, map[string]any{
		"Listen": address, "Member": member, "TCP": mode == "tcp", "Module": module,
		"TLS": r.security != "plain", "CA": r.ca.CA(), "Cert": r.leaf.Cert, "Key": r.leaf.Key,
		// HAProxy deadlocks at random, with etcd too, if large requests and large responses share a connection to the member.
		"Unshared": r.operation == "txn" && r.valueBytes > 64<<10,
	}))
	args := map[string][]string{"haproxy": {"-db", "-f"}, "nginx": {"-e", "stderr", "-p", dir, "-c"}}[proxy]
	r.serve(address, r.find(proxy), append(args, file.Name())...)
	return address
}

// nginxStreamModule returns the module that nginx must load to proxy TCP, or "" if it is built in, as in Nix.
func (r *run) nginxStreamModule() string {
	options, err := exec.Command(r.find("nginx"), "-V").CombinedOutput()
	must(r.t, err)
	if slices.Contains(strings.Fields(string(options)), "--with-stream") {
		return ""
	}
	if _, err := os.Stat(streamModule); err != nil {
		r.t.Skipf("libnginx-mod-stream is not installed: %v", err)
	}
	return streamModule
}

// isTruncation reports whether err means that a response has ended early.
func isTruncation(err error) bool {
	const curlPartialFile = 18
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode() == curlPartialFile
	}
	s := status.Convert(err)
	return s.Code() == codes.Internal && (s.Message() == "unexpected EOF" || s.Message() == "server closed the stream without sending trailers")
}

// truncatedByHAProxy reports whether err is a response that HAProxy 2 has ended early. 2.6.12 does that when large responses share
// a connection, and 3.0.11 does not; see haproxy/haproxy#2388 for the likely cause. The other paths detect a truncation by the member.
func (c *testCase) truncatedByHAProxy(t *testing.T, err error) bool {
	if c.path != "haproxy-h2" || !isTruncation(err) {
		return false
	}
	version, err := exec.Command((&run{t: t}).find("haproxy"), "-v").Output()
	must(t, err)
	return strings.Contains(string(version), " version 2.")
}

// find returns the path of a binary, or skips the case.
func (r *run) find(name string) string {
	inPath, err := exec.LookPath(name)
	inSbin, _ := exec.LookPath("/usr/sbin/" + name)
	if inPath == "" && inSbin == "" {
		r.t.Skip(err)
	}
	return cmp.Or(inPath, inSbin)
}

// serve starts a process that lives as long as the case, and waits until it listens.
func (r *run) serve(address, binary string, args ...string) {
	p := &launch.Member{Name: filepath.Base(binary), Binary: binary, Command: args, LogFile: filepath.Join(r.t.TempDir(), "log")}
	must(r.t, p.Launch(r.ctx))
	r.t.Cleanup(func() {
		if r.t.Failed() || r.t.Skipped() {
			r.t.Logf("last log lines of %s:\n%s", p.Name, p.Tail())
		}
		must(r.t, p.Kill())
	})
	err := p.WaitUntil(r.ctx, launch.PollInterval, func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil && strings.Contains(p.Log(), "ModuleNotFoundError") {
		r.t.Skipf("python3-%s is not installed", r.client)
	}
	must(r.t, err)
}

// slowLink has a round trip of 20 ms, and carries at most 6.5 MB/s per connection and direction.
func (r *run) slowLink(member string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(r.t, err)
	r.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", member)
			if err != nil {
				_ = near.Close()
				continue
			}
			go copySlowly(near, far)
			go copySlowly(far, near)
		}
	}()
	return l.Addr().String()
}

func copySlowly(to, from net.Conn) {
	defer to.Close()
	buffer := make([]byte, 64<<10)
	for {
		n, readErr := from.Read(buffer)
		time.Sleep(10 * time.Millisecond)
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}
