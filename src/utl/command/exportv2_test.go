package command_test

import (
	"os"
	"strings"
	"testing"

	"quoin.dev/utl/command"
)

func TestExportV2(t *testing.T) {
	const dir = "../internal/migrate/testdata/etcd34"
	want, err := os.ReadFile(dir + "/want.json")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		args []string
		code int
		out  string
		log  string
	}{
		"keys":         {[]string{dir + "/snap", "--wal-dir", dir + "/wal"}, 0, string(want), ""},
		"no directory": {[]string{"missing"}, 1, "", "missing"},
		"no arguments": {nil, 1, "", "accepts 1 arg"},
	} {
		var out, log strings.Builder
		code := command.Run(t.Context(), command.Process{Name: "quoinutl", Args: append([]string{"export-v2"}, c.args...), Stdout: &out, Stderr: &log})
		if code != c.code || out.String() != c.out || !strings.Contains(log.String(), c.log) {
			t.Errorf("%s: exit code %d\n%s%s", name, code, out.String(), log.String())
		}
	}
}
