package preflight

import (
	"bytes"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/server/config"
	"quoin.dev/server/internal/limits/memlimit"
)

// check looks at a command line; the data directory is a new one unless a flag names another.
func check(t *testing.T, args ...string) []Finding {
	t.Helper()
	args = append([]string{
		"--name=a", "--data-dir=" + filepath.Join(t.TempDir(), "data"), "--listen-peer-urls=http://127.0.0.1:0",
		"--listen-client-urls=http://127.0.0.1:0", "--advertise-client-urls=http://localhost:2379", "--check-config",
	}, args...)
	_, err := config.ParseFrom(args, config.Sources{ReadFile: os.ReadFile})
	var request *config.CheckRequest
	if !errors.As(err, &request) {
		t.Fatalf("%q: got %v", args, err)
	}
	return Check(t.Context(), request.Config, request.Err)
}

// about lists the warnings and problems, except that the member is new.
func about(findings []Finding) string {
	var lines []string
	for _, f := range findings {
		if f.Level > OK && !strings.HasPrefix(f.Text, "no member data") {
			lines = append(lines, f.Level.String()+" "+f.Subject+": "+f.Text)
		}
	}
	return strings.Join(lines, "\n")
}

func TestNothingIsWrongAndNothingIsWritten(t *testing.T) {
	w := NewWithT(t)
	dir := filepath.Join(t.TempDir(), "data")
	found := check(t, "--data-dir="+dir)
	w.Expect(about(found)).To(BeEmpty())
	_, err := os.Stat(dir)
	w.Expect(err).To(MatchError(fs.ErrNotExist))
	var out bytes.Buffer
	w.Expect(Report(&out, found)).To(BeZero())
	w.Expect(out.String()).To(And(ContainSubstring("no member data in "+dir), HaveSuffix("ok, 1 warnings, 0 problems\n")))
}

func TestWhatIsFound(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	defer taken.Close()
	file := filepath.Join(t.TempDir(), "file")
	NewWithT(t).Expect(os.WriteFile(file, []byte("x"), 0o600)).To(Succeed())
	open := t.TempDir()
	NewWithT(t).Expect(os.Chmod(open, 0o755)).To(Succeed())
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"--heartbeat-interval=0"}, "problem settings: --heartbeat-interval must be >0"},
		{[]string{"--config-file=/nonexistent/file"}, "problem settings: open /nonexistent/file"},
		{[]string{"--unsafe-no-fsync"}, "warning settings: fsync is disabled, so acknowledged writes can be lost"},
		{[]string{"--data-dir=" + file}, "problem data-dir: " + file + " is a file"},
		{[]string{"--data-dir=" + file + "/below"}, "problem data-dir: "},
		{[]string{"--data-dir=" + open}, "warning data-dir: " + open + " is accessible to other users (mode 0755)"},
		{[]string{"--listen-peer-urls=http://" + taken.Addr().String()}, "warning listen-peer-urls: http://" + taken.Addr().String() + " is in use"},
		{[]string{"--listen-peer-urls=http://192.0.2.1:1"}, "problem listen-peer-urls: http://192.0.2.1:1 is not an address of this machine"},
		{[]string{"--listen-peer-urls=unix:///nonexistent/s"}, "problem listen-peer-urls: cannot create socket unix:///nonexistent/s"},
		{[]string{"--initial-cluster=b=http://127.0.0.1:1"}, `problem initial-cluster: member "a" is not among the initial members: b`},
		{[]string{"--initial-cluster=a=http://127.0.0.1:1"}, "warning initial-cluster: --initial-cluster has http://127.0.0.1:1 for this member"},
		{[]string{"--initial-cluster=a=http://localhost:2380,b=http://127.0.0.1:1"}, "warning initial-cluster: 2 members have the same fault tolerance as 1"},
		{[]string{"--initial-cluster=a=http://localhost:2380,b=http://127.0.0.1:1"}, "warning initial-advertise-peer-urls: http://localhost:2380 is a loopback address"},
		{[]string{"--initial-cluster=a=http://localhost:2380,b=http://localhost:2380"}, "problem initial-cluster: two members have the same URL"},
		{[]string{"--advertise-client-urls=http://0.0.0.0:1"}, "warning advertise-client-urls: http://0.0.0.0:1 is a wildcard address"},
		{[]string{"--log-outputs=/nonexistent/log"}, "problem log-outputs: /nonexistent/log is not writable"},
		{[]string{"--audit-log=/nonexistent/log"}, "problem audit-log: /nonexistent/log is not writable"},
		{[]string{"--auth-token=jwt,sign-method=RS256,pub-key=/nonexistent"}, "problem auth-token: auth: invalid auth options: open /nonexistent"},
		{[]string{"--cert-file=" + file, "--key-file=" + file}, "problem client TLS: " + file + ", " + file + ": tls: failed to find any PEM data"},
		{[]string{"--cert-file=/nonexistent", "--key-file=/nonexistent"}, "problem client TLS: open /nonexistent"},
		{[]string{"--peer-trusted-ca-file=" + file}, "problem peer-trusted-ca-file: " + file + " has no certificate"},
	} {
		t.Run(strings.Join(tt.args, " "), func(t *testing.T) {
			w := NewWithT(t)
			found := check(t, tt.args...)
			w.Expect(about(found)).To(ContainSubstring(tt.want))
			want := 0
			if strings.HasPrefix(tt.want, "problem") {
				want = 1
			}
			var out bytes.Buffer
			w.Expect(Report(&out, found)).To(Equal(want))
		})
	}
}

// The founders do not matter to a member that has data.
func TestMemberThatReturns(t *testing.T) {
	w := NewWithT(t)
	dir := t.TempDir()
	w.Expect(os.MkdirAll(filepath.Join(dir, "member", "wal"), 0o700)).To(Succeed())
	w.Expect(os.Chmod(dir, 0o700)).To(Succeed())
	w.Expect(os.WriteFile(filepath.Join(dir, "member", "wal", "0.wal"), nil, 0o600)).To(Succeed())
	w.Expect(about(check(t, "--data-dir="+dir, "--initial-cluster=b=http://127.0.0.1:1"))).NotTo(ContainSubstring("initial-cluster:"))
}

// The root of a fresh volume holds no member.
func TestVolumeForTheLog(t *testing.T) {
	w := NewWithT(t)
	dir := t.TempDir()
	w.Expect(os.Mkdir(filepath.Join(dir, "lost+found"), 0o700)).To(Succeed())
	w.Expect(about(check(t, "--wal-dir="+dir, "--initial-cluster=b=http://127.0.0.1:1"))).To(ContainSubstring(`problem initial-cluster: member "a" is not among`))
}

func TestCertificates(t *testing.T) {
	valid := func(from, to time.Duration) certtest.Option {
		return certtest.Valid(time.Now().Add(from), time.Now().Add(to))
	}
	const year = 365 * 24 * time.Hour
	ca := certtest.New(t, "ca", valid(-time.Hour, year))
	for want, option := range map[string]certtest.Option{
		"": certtest.Hosts("localhost"),
		"problem peer-cert-file: the certificate expired at":                              valid(-time.Hour, -time.Minute),
		"warning peer-cert-file: the certificate expires soon, at":                        valid(-time.Hour, 24*time.Hour),
		"problem peer-cert-file: the certificate is not valid before":                     valid(time.Hour, year),
		"warning peer-cert-file: the certificate has no SAN":                              certtest.Hosts("elsewhere"),
		"problem peer-cert-file: the certificate lacks the extended key usage clientAuth": certtest.Usage(x509.ExtKeyUsageServerAuth),
		"problem peer-cert-file: the certificate lacks the extended key usage serverAuth": certtest.Usage(x509.ExtKeyUsageClientAuth),
	} {
		w := NewWithT(t)
		leaf := ca.Issue("m", valid(-time.Hour, year), option)
		found := check(t, "--listen-peer-urls=https://127.0.0.1:0", "--initial-advertise-peer-urls=https://localhost:1", "--peer-cert-file="+leaf.Cert, "--peer-key-file="+leaf.Key, "--peer-trusted-ca-file="+ca.CA())
		if want == "" {
			w.Expect(about(found)).To(BeEmpty())
			continue
		}
		w.Expect(about(found)).To(ContainSubstring(want))
	}
	w := NewWithT(t)
	leaf := ca.Issue("m")
	cert, key, other := leaf.Cert, leaf.Key, certtest.New(t, "other").CA()
	w.Expect(os.Chmod(key, 0o644)).To(Succeed())
	found := about(check(t, "--peer-cert-file="+cert, "--peer-key-file="+key, "--peer-trusted-ca-file="+other))
	w.Expect(found).To(ContainSubstring("warning peer-key-file: " + key + " is accessible to other users"))
	w.Expect(found).To(ContainSubstring("warning peer-cert-file: the certificate is not signed by a CA in --peer-trusted-ca-file"))
}

// The authority that has signed the certificate may stand behind it.
func TestPeerCertificateIsCheckedAgainstTheAllowedNames(t *testing.T) {
	leaf := certtest.New(t, "ca").Issue("m")
	const refused = " peer-cert-file: peers with this member's settings refuse the certificate"
	for flag, want := range map[string]OmegaMatcher{
		"--peer-cert-allowed-cn=m":               Not(ContainSubstring(refused)),
		"--peer-cert-allowed-cn=member":          ContainSubstring("problem" + refused),
		"--peer-cert-allowed-cn=a,b":             ContainSubstring("warning" + refused),
		"--peer-cert-allowed-hostname=localhost": Not(ContainSubstring(refused)),
		"--peer-cert-allowed-hostname=elsewhere": ContainSubstring("problem" + refused),
	} {
		found := check(t, "--peer-cert-file="+leaf.Cert, "--peer-key-file="+leaf.Key, flag)
		NewWithT(t).Expect(about(found)).To(want, flag)
	}
}

func TestCheckCertificateWithAnIntermediateAuthority(t *testing.T) {
	w := NewWithT(t)
	root := certtest.New(t, "root")
	below := root.Intermediate("below")
	leaf := below.Issue("member", certtest.Hosts("localhost"))
	cert, err := os.ReadFile(leaf.Cert)
	w.Expect(err).NotTo(HaveOccurred())
	authority, err := os.ReadFile(below.CA())
	w.Expect(err).NotTo(HaveOccurred())
	chain := filepath.Join(t.TempDir(), "chain.pem")
	w.Expect(os.WriteFile(chain, append(cert, authority...), 0o600)).To(Succeed())
	flags := []string{"--peer-key-file=" + leaf.Key, "--peer-trusted-ca-file=" + root.CA()}
	w.Expect(about(check(t, append(flags, "--peer-cert-file="+chain)...))).NotTo(ContainSubstring("is not signed by"))
	w.Expect(about(check(t, append(flags, "--peer-cert-file="+leaf.Cert)...))).To(ContainSubstring("is not signed by"))
}

func TestBudgetAboveTheCgroupLimit(t *testing.T) {
	var r report
	r.memory(memlimit.Limit{Bytes: 128 << 20, CgroupBytes: 128 << 20})
	r.memory(memlimit.Limit{Bytes: 256 << 20, CgroupBytes: 128 << 20})
	NewWithT(t).Expect(about(r.findings)).To(Equal("warning memory-budget-bytes: the memory budget of 256 MiB exceeds the cgroup memory limit of 128 MiB"))
}
