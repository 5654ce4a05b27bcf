package console

import (
	"bytes"
	"io"
	"slices"
	"unicode/utf8"

	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/valueview"
)

// shownValueBytes is how much of a rendered value appears before the user asks for all of it.
const shownValueBytes = 64 << 10

func (r *request) key() error {
	key := r.keyParam("key")
	kv, err := r.lookup(key, r.number("revision"))
	if err != nil {
		return err
	}
	formats, format := valueview.Formats(kv.GetValue()), valueview.Format(r.param("format"))
	if !slices.Contains(formats, format) {
		format = formats[0]
	}
	text, err := valueview.Render(kv.GetValue(), format)
	shown := text
	if r.param("all") == "" {
		shown = keys.Cut(text, shownValueBytes)
	}
	r.show("key", data{
		"Key": key, "KV": kv, "Revision": r.param("revision"), "Formats": formats, "Format": format, "Text": shown, "Cut": len(shown) < len(text),
		"IsText": utf8.Valid(kv.GetValue()) && !bytes.Contains(kv.GetValue(), []byte{0}), // which a clipboard can hold
	})
	return err
}

func (r *request) rawValue(w io.Writer) error {
	kv, err := r.lookup(r.keyParam("key"), r.number("revision"))
	if err != nil {
		return err
	}
	if kv.GetModRevision() != r.number("seen") {
		return errConflict
	}
	_, err = w.Write(kv.GetValue())
	return err
}

// edit shows the form for a key, or for a new one. It quotes a value that would not survive a text area, such as one with \r.
func (r *request) edit() error {
	key := r.keyParam("key")
	if key == "" {
		r.show("edit", data{"Key": r.keyParam("prefix"), "Text": ""})
		return nil
	}
	kv, err := r.lookup(key, 0)
	if err != nil {
		return err
	}
	text := string(kv.GetValue())
	quoted := valueview.Visible(text) != text
	if quoted {
		text = valueview.Quote(text)
	}
	r.show("edit", data{"Key": key, "KV": kv, "Text": text, "Quoted": quoted})
	return nil
}
