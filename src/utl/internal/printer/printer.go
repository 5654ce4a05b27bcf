// Package printer renders a member's database rows, log entries and snapshots, and writes the results of quoinutl commands in the
// formats of --write-out.
package printer

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/tw"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
)

// formats lists the values that --write-out takes, sorted: those of etcdutl, and yaml.
var formats = []string{"fields", "json", "protobuf", "simple", "table", "yaml"}

// errUnknownFormat is returned by New for a format that is not in formats.
var errUnknownFormat = errors.New("unsupported output format")

// errProtobuf is returned by New for the protobuf format, which no record supports.
var errProtobuf = errors.New("protobuf not supported as output format")

// Field is one value of a record, with its labels and an optional human-readable form.
type Field struct {
	Name  string // the label in the fields format
	Title string // the column header in a table
	Value any    // printed by the fields format, and by simple and table if Text is empty
	Text  string // printed by simple and table
}

// String is the value as simple and table write it.
func (f Field) String() string {
	if f.Text != "" {
		return f.Text
	}
	return fmt.Sprint(f.Value)
}

// Record is a result that can be marshaled to JSON and can list its fields.
type Record interface{ Fields() []Field }

// Printer writes records in one format.
type Printer struct {
	format string
	out    io.Writer
}

// New returns the printer for a format, errUnknownFormat or errProtobuf.
func New(format string, w io.Writer) (*Printer, error) {
	switch {
	case !slices.Contains(formats, format):
		return nil, errUnknownFormat
	case format == "protobuf":
		return nil, errProtobuf
	}
	return &Printer{format, w}, nil
}

// Print writes one record.
func (p *Printer) Print(r Record) error { return p.PrintAll([]Record{r}) }

// PrintAll writes records of one kind: a table has a line for each.
func (p *Printer) PrintAll(records []Record) error {
	out := bufio.NewWriter(p.out)
	var err error
	switch p.format {
	case "json", "yaml":
		for _, r := range records {
			if err = WriteDocument(out, p.format, r); err != nil {
				return err
			}
		}
	case "fields":
		for _, r := range records {
			for _, f := range r.Fields() {
				plain.Fprintf(out, "%q : %v\n", f.Name, f.Value)
			}
		}
	case "table":
		err = drawTable(out, records)
	default:
		for _, r := range records {
			plain.Fprintln(out, strings.Join(texts(r), ", "))
		}
	}
	if err != nil {
		return err
	}
	return out.Flush()
}

func texts(r Record) (out []string) {
	for _, f := range r.Fields() {
		out = append(out, plain.Line(f.String()))
	}
	return out
}

// WriteDocument writes a value as one line of JSON, or with the format yaml as one document of YAML.
func WriteDocument(out io.Writer, format string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("failed to encode %T: %w", v, err)
	}
	if format == "yaml" {
		return input.WriteYAML(out, b)
	}
	_, err = out.Write(append(b, '\n'))
	return err
}

func drawTable(out io.Writer, records []Record) error {
	if len(records) == 0 {
		return nil
	}
	var header []string
	for _, f := range records[0].Fields() {
		header = append(header, f.Title)
	}
	box := tablewriter.NewTable(out, tablewriter.WithRowAlignment(tw.AlignRight))
	box.Header(header)
	for _, r := range records {
		if err := box.Append(texts(r)); err != nil {
			return fmt.Errorf("failed to build the table: %w", err)
		}
	}
	if err := box.Render(); err != nil {
		return fmt.Errorf("failed to print the table: %w", err)
	}
	return nil
}
