package compare

import (
	"fmt"
	"testing"
)

func TestOpenAr(t *testing.T) {
	entry := func(name string, size int, data string) string {
		return fmt.Sprintf("%-16s%-12d%-6d%-6d%-8o%-10d`\n%s", name, 1, 0, 0, 0o644, size, data)
	}
	start := "!<arch>\n" + entry("odd", 3, "abc\n")
	all, err := openAr([]byte(start + entry("even", 2, "de")))
	if err != nil || len(all) != 2 || string(all[0].data) != "abc" || all[1].name != "even" || string(all[1].data) != "de" {
		t.Errorf("got %q, %v", all, err)
	}
	for _, damaged := range []string{"short", entry("negative", -1, "de"), entry("truncated", 3, "de")} {
		if _, err := openAr([]byte(start + damaged)); err == nil {
			t.Errorf("%q is accepted", damaged)
		}
	}
}
