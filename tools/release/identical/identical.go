// Package identical compiles the same binaries with several builders, and compares the results.
package identical

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"quoin.dev/quoin/tools/release/compare"
	"quoin.dev/quoin/tools/release/spec"
	"quoin.dev/quoin/tools/release/sums"
)

// Builder compiles every program of a release for its platforms.
type Builder interface {
	// Name returns the header of the builder's column in the table.
	Name() string
	// Build returns a directory that contains PLATFORM/PROGRAM for every binary. It may use scratch, an empty directory.
	Build(ctx context.Context, r *spec.Release, scratch string) (string, error)
}

// Row holds every builder's output for one binary and platform.
type Row struct {
	Program  string
	Platform spec.Platform
	Sums     []string // hex-encoded SHA-256, in the order of the builders
	Files    []string
}

// Run runs the builders one at a time in subdirectories of dir, and returns a row for each binary and platform.
func Run(ctx context.Context, r *spec.Release, builders []Builder, dir string, progress func(string)) ([]Row, error) {
	outDirs := make([]string, len(builders))
	for i, b := range builders {
		progress(b.Name() + " …")
		scratch := filepath.Join(dir, fmt.Sprint(i))
		if err := os.Mkdir(scratch, 0o755); err != nil {
			return nil, err
		}
		var err error
		if outDirs[i], err = b.Build(ctx, r, scratch); err != nil {
			return nil, fmt.Errorf("%s: %w", b.Name(), err)
		}
	}
	var rows []Row
	for _, p := range r.Platforms {
		for _, program := range r.ProgramsFor(p) {
			row := Row{Program: program.Name, Platform: p}
			for _, dir := range outDirs {
				file := filepath.Join(dir, p.Dash(), p.Binary(program.Name))
				sum, err := sums.Of(file)
				if err != nil {
					return nil, err
				}
				row.Sums, row.Files = append(row.Sums, sum), append(row.Files, file)
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// Print writes a table with a line for each binary and platform, and a column for each builder. A cell shows the builder's checksum, or "="
// if it equals the first builder's.
func Print(w io.Writer, builders []Builder, rows []Row) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	headers := []string{"PROGRAM", "PLATFORM"}
	for i, b := range builders {
		header := b.Name()
		if i == 0 {
			header = "SHA-256 (" + header + ")"
		}
		headers = append(headers, header)
	}
	fmt.Fprintln(table, strings.Join(headers, "\t"))
	for _, row := range rows {
		cells := []string{row.Program, row.Platform.String(), row.Sums[0]}
		for _, sum := range row.Sums[1:] {
			if sum == row.Sums[0] {
				sum = "="
			}
			cells = append(cells, sum)
		}
		fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
	return table.Flush()
}

// Check returns an error if the builders disagree. The error names the first differing byte of each affected binary.
func Check(builders []Builder, rows []Row) error {
	var differences []string
	for _, row := range rows {
		for i := range row.Sums[1:] {
			if row.Sums[i+1] == row.Sums[0] {
				continue
			}
			where, err := compare.Files(row.Files[0], row.Files[i+1])
			if err != nil {
				return err
			}
			differences = append(differences, fmt.Sprintf("%s for %s, %s (the release) and %s (the rebuild): %s",
				row.Program, row.Platform, builders[0].Name(), builders[i+1].Name(), where))
		}
	}
	if len(differences) > 0 {
		return fmt.Errorf("the builders do not agree:\n  %s", strings.Join(differences, "\n  "))
	}
	return nil
}
