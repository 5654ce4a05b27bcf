package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnknownVariablesAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		code int
		want string // "" means that the variable is not mentioned
	}{
		"QUOIN_BACKUP_AGE_RECIPIENTS": {2, "did you mean QUOIN_BACKUP_AGE_RECIPIENT?"},
		"QUOIN_BACKUP_AGEIDENTITY":    {2, "did you mean QUOIN_BACKUP_AGE_IDENTITY?"},
		"quoin_backup_age_identity":   {2, "did you mean QUOIN_BACKUP_AGE_IDENTITY?"},
		"QUOIN_BACKUP_ENCRYPTION_KEY": {2, "would not be encrypted"},
		"QUOIN_BACKUP_KEEPS":          {0, `"QUOIN_BACKUP_KEEP"`},
		"QUOIN_BACKUP_STORAGE_CLASS":  {0, "ignored an unknown variable"},
		"QUOIN_BACKUP_EVERY":          {0, ""}, // of another command
		"QUOIN_BACKUP_PASSWORD":       {0, ""},
		"QUOIN_BACKUP_SERVICE_HOST":   {0, ""},
		"QUOIN_BACKUP_PORT_2382_TCP":  {0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			const value = "s3cr3t"
			s := newSite(t)
			t.Setenv(name, value)
			s.env[name] = value
			out := s.expect(c.code, c.want, "once", "--verify=false")
			if strings.Contains(out, name) != (c.want != "") || strings.Contains(out, value) || (len(s.files("*")) > 0) != (c.code == 0) {
				t.Errorf("stored %v and printed:\n%s", s.files("*"), out)
			}
			if c.code != 0 {
				s.expect(0, name, "once", "--verify=false", "--age-identity=testdata/format1.key")
			}
		})
	}
}

// systemd passes these on as they are, while the shell of a restore would read another destination from the same file.
func TestVariablesThatAShellReadsDifferently(t *testing.T) {
	for name, cause := range map[string]string{
		"prod  # main site": "ends in a comment",
		"prod# main site":   "ends in a comment",
		"${HOSTNAME}":       "unexpanded variable",
	} {
		s := newSite(t)
		to := filepath.Join(s.dir, name)
		s.env["QUOIN_BACKUP_TO"] = to
		s.expect(2, cause, "once", "--verify=false")
		if stored := must(os.ReadDir(s.dir)); len(stored) > 0 {
			t.Errorf("%s: stored %v", name, stored)
		}
		s.expect(0, "", "once", "--verify=false", "--to", to)
		s.expect(0, "", "fetch", s.fresh(), "--from", to)
	}
	s := newSite(t)
	s.env["QUOIN_BACKUP_TO"] = filepath.Join(s.dir, "#backups")
	s.expect(0, "", "once", "--verify=false")
}

func TestContextOfQuoinctlIsNotSilentlyIgnored(t *testing.T) {
	s := newSite(t)
	s.env["ETCDCTL_CONTEXT"] = "prod"
	s.expect(2, "does not read contexts", "once")
	s.expect(0, "hash matches", "once", "--endpoints", s.addr)
}
