package console

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestKeysSurviveLinks(t *testing.T) {
	var l longKeys
	parts := []string{"a", " ", `"`, `\`, "\n", "\r", "\x00", "\xff", "\u202e", "\u3164", "\U000e0100", "שלום", handlePrefix, strings.Repeat("k", 300)}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		key := ""
		for range random.IntN(5) {
			key += parts[random.IntN(len(parts))]
		}
		text := l.encode(key)
		if got, err := l.decode(text); err != nil || got != key || strings.ContainsAny(text, "\n\r\x00\u202e\ufffd") {
			t.Fatalf("%q became %q and then %q, %v", key, text, got, err)
		}
	}
}

func TestLongKeysExpire(t *testing.T) {
	var l longKeys
	key := strings.Repeat("k", maxLongKeyBytes/2)
	first := l.encode(key + "1")
	l.encode(key + "2")
	if _, err := l.decode(first); err == nil {
		t.Error("both keys are kept")
	}
}

func TestUploadLimit(t *testing.T) {
	c, largest := offline(t, true), "a="+strings.Repeat("x", 32<<20-2)
	const refusal = "larger than 32 MiB"
	if got := c.do("POST /view/change/import", largest).Body.String(); !strings.Contains(got, "choose a file") {
		t.Errorf("the largest form: %.200s", got)
	}
	if got := c.do("POST /view/change/import", largest+"x").Body.String(); !strings.Contains(got, refusal) {
		t.Errorf("one more byte: %.200s", got)
	}
}
