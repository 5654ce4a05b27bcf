package policy

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestPackagedSettingsAreAsReleased guards the packages' configuration files. After any change, even to a comment, dpkg asks everyone who
// has edited the file whether to replace it: an unattended upgrade fails there, and "yes" discards the member's settings.
func TestPackagedSettingsAreAsReleased(t *testing.T) {
	for name, released := range map[string]string{ // as in the latest release
		"quoin.env":        "6407b0b7d7fad1f1d9288049b0a2aa29c6fa4d8c200969d05b996524924b740a",
		"quoin-backup.env": "9acd48c13192ef1e5926214b7d8e0179c721168f6149ef5b314a5aafdd80df21",
	} {
		packaged, err := os.ReadFile(filepath.Join(root, "release", name))
		if err != nil {
			t.Fatal(err)
		}
		if sum := fmt.Sprintf("%x", sha256.Sum256(packaged)); sum != released {
			t.Errorf("release/%s has changed, so dpkg will prompt during upgrades. Revert it, or announce the prompt in CHANGELOG.md "+
				"and record %s here", name, sum)
		}
	}
}
