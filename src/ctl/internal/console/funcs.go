package console

import (
	"fmt"
	"html/template"
	"math"
	"net/url"
	"strings"
	"time"

	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/valueview"
	"quoin.dev/pkg/human"
)

// previewBytes is how much of a value a list shows.
const previewBytes = 120

func (c *Console) templateFuncs() template.FuncMap {
	return template.FuncMap{
		"writable": func() bool { return c.Write },
		"link":     c.link,
		"crumbs":   c.crumbs,
		"param":    func(key any) string { return c.longKeys.encode(stringOf(key)) },
		"label":    func(key any) string { return label(stringOf(key)) },
		"visible":  valueview.Visible,
		"preview":  preview,
		"hex":      func(id any) string { return fmt.Sprintf("%x", id) },
		"number":   number,
		"count":    count,
		"bytes":    func(n int64) string { return human.Bytes(uint64(n)) },
		"size":     func(value []byte) string { return human.Bytes(uint64(len(value))) },
		"seconds":  func(n int64) time.Duration { return time.Duration(n) * time.Second },
		"millis":   func(d time.Duration) string { return fmt.Sprintf("%.1f ms", d.Seconds()*1000) },
		"daysLeft": func(t time.Time) int { return int(math.Floor(time.Until(t).Hours() / 24)) },
		"grant":    describeGrant,
		"copyable": copyable,
		"phrases":  phrases,
		"kubernetesWarning": func(key string) string {
			if keys.BelongsToKubernetes(key) {
				return keys.KubernetesWarning
			}
			return ""
		},
	}
}

// copyable returns a key as it is typed, or "" if it is too long to be part of a page.
func copyable(key string) string {
	if len(key) > maxKeyTextBytes {
		return ""
	}
	return valueview.QuoteKey(key)
}

// A phrase is a part of a finding.
type phrase struct {
	Text    string
	Command bool
}

// phrases splits a finding at the backquotes around its commands.
func phrases(finding string) (all []phrase) {
	parts := strings.Split(valueview.Visible(finding), "`")
	if len(parts)%2 == 0 {
		return []phrase{{Text: strings.Join(parts, "`")}}
	}
	for i, text := range parts {
		all = append(all, phrase{text, i%2 == 1})
	}
	return all
}

func stringOf(v any) string {
	if b, ok := v.([]byte); ok {
		return string(b)
	}
	return fmt.Sprint(v)
}

// link returns the address of a view. pairs are names and values of parameters; empty ones are left out.
func (c *Console) link(view string, pairs ...any) string {
	query := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		if value := stringOf(pairs[i+1]); value != "" {
			query.Set(pairs[i].(string), c.longKeys.encode(value))
		}
	}
	return strings.TrimSuffix("#/"+view+"?"+query.Encode(), "?")
}

func preview(value []byte) string {
	text := keys.Cut(string(value[:min(len(value), previewBytes+1)]), previewBytes)
	if len(text) < len(value) {
		text += "…"
	}
	return valueview.Visible(text)
}

// number groups the digits of an integer that is not negative.
func number(n any) string { return human.Number(n) }

func count(n any, noun string) string { return human.Count(n, noun) }
