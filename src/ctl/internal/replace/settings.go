package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/admin"
	"quoin.dev/pkg/vfs"
)

const (
	// packagedDataDir is the data directory in the settings that the packages install.
	packagedDataDir   = "/var/lib/quoin/default.etcd"
	defaultQuotaBytes = 2 << 30
)

// donor is a running member whose settings are copied.
type donor struct {
	admin.Member
	admin.Settings
}

// notCopied are the settings that identify one member, or that apply only to a cluster's first start.
var notCopied = regexp.MustCompile(`^(name|initial-(cluster.*|advertise-peer-urls)|advertise-client-urls|listen-(peer|client)-urls|discovery.*|` +
	`force-new-cluster|config-file|distributed-tracing-instance-id)$`)

// writtenPaths are the settings that two members on one machine must not share.
var writtenPaths = []string{"data-dir", "wal-dir", "audit-log"}

// readSettings asks the healthy voting members. The best source comes first: one that knows its environment, preferably the old member.
func (r *replacer) readSettings(ctx context.Context) (donors []donor) {
	for _, m := range r.members.LeaderFirst() {
		if s, err := r.cluster.Settings(ctx, m); err == nil {
			donors = append(donors, donor{m, s})
		}
	}
	rank := func(d donor) (n int) {
		if d.Partial {
			n += 2
		}
		if d.ID() != r.OldID {
			n++
		}
		return n
	}
	slices.SortStableFunc(donors, func(a, b donor) int { return cmp.Or(rank(a)-rank(b), strings.Compare(a.Name(), b.Name())) })
	return donors
}

// settings returns an environment file for the new member.
func (r *replacer) settings() string {
	model := donor{Settings: admin.Settings{Partial: true}}
	if len(r.donors) > 0 {
		model = r.donors[0]
	}
	sameMachine := hostOf(model.Listed.GetPeerURLs()) == hostOf(r.PeerURLs)
	copied := r.copySettings(model, sameMachine)
	var b strings.Builder
	set := func(flag, value string) {
		fmt.Fprintf(&b, "ETCD_%s=%s\n", strings.ToUpper(strings.ReplaceAll(flag, "-", "_")), quote(value))
	}
	set("name", r.Name)
	set("data-dir", cmp.Or(copied["data-dir"], packagedDataDir))
	delete(copied, "data-dir")
	set("listen-peer-urls", list(listenURLs(r.PeerURLs, strings.Split(model.Flags["listen-peer-urls"], ","), sameMachine)))
	set("listen-client-urls", list(listenURLs(r.ClientURLs, strings.Split(model.Flags["listen-client-urls"], ","), sameMachine)))
	set("initial-advertise-peer-urls", list(r.PeerURLs))
	set("advertise-client-urls", list(r.ClientURLs))
	set("initial-cluster", r.initialCluster())
	set("initial-cluster-state", "existing")
	if len(copied) > 0 {
		b.WriteString("# As on the other members:\n")
	}
	for _, flag := range slices.Sorted(maps.Keys(copied)) {
		set(flag, copied[flag])
	}
	for _, remark := range r.remarks(model) {
		b.WriteString("# " + remark + "\n")
	}
	return b.String()
}

// copySettings returns the model's settings that the new member needs too.
func (r *replacer) copySettings(model donor, sameMachine bool) map[string]string {
	copied := map[string]string{}
	for flag, value := range model.Flags {
		isListener := strings.HasPrefix(flag, "listen-")
		if notCopied.MatchString(flag) || isListener && sameMachine || strings.Contains(value, usagepb.Redacted) ||
			value == "" || strings.ContainsFunc(value, unicode.IsControl) {
			continue
		}
		own := value
		if isListener || r.mayBePerMember(flag, value) {
			own = replaceWord(replaceWord(value, hostOf(model.Listed.PeerURLs), hostOf(r.PeerURLs)), model.Name(), r.Name)
		}
		if sameMachine && slices.Contains(writtenPaths, flag) && r.usedByDonor(flag, own) && own != "stdout" && own != "stderr" {
			own = strings.TrimSuffix(own, "/") + "-" + r.Name
		}
		copied[flag] = own
	}
	// A different quota would block writes earlier or later, and every member reports its own.
	if voters := r.members.LeaderFirst(); copied["quota-backend-bytes"] == "" && len(voters) > 0 {
		if quota := voters[0].Status.DbSizeQuota; quota != 0 && quota != defaultQuotaBytes {
			copied["quota-backend-bytes"] = strconv.FormatInt(quota, 10)
		}
	}
	return copied
}

// mayBePerMember reports whether a setting is a path that the members do not visibly share.
func (r *replacer) mayBePerMember(flag, value string) bool {
	isPath := strings.HasSuffix(flag, "-file") || flag == "log-outputs" || slices.Contains(writtenPaths, flag)
	return isPath && !slices.ContainsFunc(r.donors[1:], func(d donor) bool { return d.Flags[flag] == value })
}

func (r *replacer) usedByDonor(flag, value string) bool {
	return slices.ContainsFunc(r.donors, func(d donor) bool { return d.Flags[flag] == value })
}

// replaceWord replaces old where no letter or digit adjoins it. The names in the packaged paths are not those of a member.
func replaceWord(text, old, with string) string {
	if slices.Contains([]string{"", "default", "etcd", "quoin"}, old) {
		return text
	}
	word := regexp.MustCompile(`(^|[^\pL\pN])` + regexp.QuoteMeta(old) + `($|[^\pL\pN])`)
	return word.ReplaceAllString(text, "${1}"+strings.ReplaceAll(with, "$", "$$")+"${2}")
}

// initialCluster lists the members as they will be when the new one starts. A joining member matches the others by their URLs, so
// their IDs can stand in for names that are missing or taken.
func (r *replacer) initialCluster() string {
	var entries []string
	taken := map[string]bool{"": true, r.Name: true}
	for _, m := range r.members {
		if at(m, r.PeerURLs) || r.leaves(m) && (m.Learner() || !r.healthy(m)) {
			continue
		}
		name := m.Listed.Name
		if taken[name] {
			name = fmt.Sprintf("%x", m.ID())
		}
		taken[name] = true
		for _, u := range m.Listed.PeerURLs {
			entries = append(entries, name+"="+u)
		}
	}
	for _, u := range r.PeerURLs {
		entries = append(entries, r.Name+"="+u)
	}
	slices.Sort(entries)
	return list(entries)
}

// remarks names the settings that may be missing.
func (r *replacer) remarks(model donor) (lines []string) {
	switch {
	case model.Partial:
		lines = append(lines, "The other members do not report their environment or configuration file. Add the settings that they have there.")
	case model.Flags["config-file"] != "":
		lines = append(lines, "The other members use a configuration file. Settings that exist only in a file are missing here.")
	}
	for _, kind := range []struct {
		prefix string
		urls   []string
	}{{"", r.ClientURLs}, {"peer-", r.PeerURLs}} {
		if parse(kind.urls[0]).Scheme == "https" && model.Flags[kind.prefix+"cert-file"] == "" && model.Flags[kind.prefix+"auto-tls"] != "true" {
			lines = append(lines, fmt.Sprintf("%s needs ETCD_%[2]sCERT_FILE, ETCD_%[2]sKEY_FILE and ETCD_%[2]sTRUSTED_CA_FILE.",
				kind.urls[0], strings.ToUpper(strings.ReplaceAll(kind.prefix, "-", "_"))))
		}
	}
	return lines
}

var (
	plainValue   = regexp.MustCompile(`^[\w@%+=:,./-]+$`)
	quoteEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`")
)

// quote writes a value so that both a shell and systemd read it back.
func quote(value string) string {
	if plainValue.MatchString(value) {
		return value
	}
	return `"` + quoteEscapes.Replace(value) + `"`
}

// writeSettings replaces a file. If the file had other content, it returns the name of a copy.
func writeSettings(path, settings string) (backup string, err error) {
	mode := fs.FileMode(0o644)
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", path)
	default:
		previous, err := os.ReadFile(path)
		if err != nil || string(previous) == settings {
			return "", err
		}
		mode, backup = info.Mode().Perm(), fmt.Sprintf("%s.%d", path, time.Now().Unix())
		if err := os.WriteFile(backup, previous, mode); err != nil {
			return "", err
		}
	}
	return backup, vfs.WriteFile(vfs.OS(), path, path+".part", mode, func(w io.Writer) error {
		_, err := io.WriteString(w, settings)
		return err
	})
}
