package command

import (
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
