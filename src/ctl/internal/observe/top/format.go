package top

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/valueview"
	"quoin.dev/pkg/human"
)

func newKey(key []byte) Key {
	k := Key{key, valueview.QuoteKey(string(key))}
	if k.truncated() {
		k.Text += "…"
	}
	return k
}

func (k Key) truncated() bool { return len(k.Key) >= usagepb.MaxKeyBytes }

// name makes a name that a client or a member chose safe to display.
func name(s string) string { return valueview.QuoteKey(s) }

// sentence makes a message safe to display on one line.
func sentence(s string) string { return valueview.Visible(strings.Join(strings.Fields(s), " ")) }

func size[T int64 | float64](n T) string { return human.Bytes(uint64(max(n, 0))) }

// sizeOf formats a size with its limit, if there is one.
func sizeOf(n, limit int64) string {
	if limit <= 0 {
		return unlessZero(n, size)
	}
	return size(n) + "/" + size(limit)
}

func percent(share float64) string {
	if share > 0 && share < 0.005 {
		return "<1%"
	}
	return fmt.Sprintf("%.0f%%", 100*share)
}

func integer(n int64) string { return strconv.FormatInt(n, 10) }

func rate(n float64) string {
	switch {
	case n < 0.05:
		return "<0.1"
	case n < 9.95:
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

func duration(seconds float64) string {
	if seconds < 0.9995 {
		return rate(1000*seconds) + " ms"
	}
	return rate(seconds) + " s"
}

func period(seconds float64) string {
	return WindowName(time.Duration(seconds * float64(time.Second)).Round(time.Second))
}

// WindowName formats a duration without a trailing "0s".
func WindowName(d time.Duration) string { return strings.Replace(d.String(), "m0s", "m", 1) }

// unlessZero leaves the cell of a zero empty, so that the other cells stand out.
func unlessZero[T int64 | float64](n T, format func(T) string) string {
	if n == 0 {
		return ""
	}
	return format(n)
}

// activity describes what a client does, as in "Range /registry/pods/".
func (c *Consumer) activity() string {
	switch {
	case c == nil:
		return ""
	case c.Text != "":
		return name(c.Method) + " " + c.Text
	case c.Method == "Range", c.Method == "RangeStream", c.Method == "DeleteRange":
		return c.Method + " " + allKeys
	}
	return name(c.Method)
}

// allKeys stands for the empty prefix.
const allKeys = "(all keys)"

// HeaviestClient describes the client that loads a member most, as in "10.0.0.7 (user web), which holds 380 MB and transfers 90 MB/s,
// mostly with Range /registry/pods/". It returns "" if there is none.
func HeaviestClient(r *usagepb.TopResponse) string {
	s := Sample{Sources: []Source{{Top: r}}}
	order := ByShare
	if m := r.GetMemory(); m.GetClientBytes() >= plentyBytes {
		order = ByMemory
	}
	clients := NewReport(s, order, 1).Clients
	if len(clients) == 0 {
		return ""
	}
	c := clients[0]
	var names []string
	if c.User != "" {
		names = append(names, "user "+name(c.User))
	}
	if c.Certificate != "" && c.Certificate != c.User {
		names = append(names, "certificate "+name(c.Certificate))
	}
	text := name(c.Address)
	if len(names) > 0 {
		text += " (" + strings.Join(names, ", ") + ")"
	}
	text += fmt.Sprintf(", which holds %s and transfers %s/s", size(c.HeldBytes), size(c.bytes()))
	if c.Mostly != nil {
		text += ", mostly with " + c.Mostly.activity()
	}
	return text
}
