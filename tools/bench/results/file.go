// Package results stores the measurements that the manual publishes, and generates its tables and its chart from them.
//
// A test in tools/policy uses it, so it must stay quick to compile.
package results

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
)

// File is a result file.
type File struct {
	Origin   Origin            `json:"origin"`
	Versions map[string]string `json:"versions"` // by server
	Rows     []Row             `json:"rows,omitempty"`
}

// Origin is what all rows of a file have in common.
type Origin struct {
	Smoke     bool   `json:"smoke,omitempty"` // the rows ran at minimal sizes, and must not be published
	Commit    string `json:"commit"`
	Go        string `json:"go"`
	CPU       string `json:"cpu"`
	Cores     int    `json:"cores"`
	MemoryGiB int    `json:"memory_gib"`
	Platform  string `json:"platform"`
	Kernel    string `json:"kernel"`
}

// Row is a finished row of tools/bench.
type Row struct {
	Name  string `json:"name"`
	Flags string `json:"flags"`
	Quoin Side   `json:"quoin"`
	Etcd  Side   `json:"etcd,omitzero"`
}

// Side is the result of one server.
type Side struct {
	Outcome string             `json:"outcome,omitempty"` // of an overload row
	Medians map[string]float64 `json:"medians"`           // by the metric names of tools/bench
}

// Set stores six significant digits of a median. It drops a value that is not finite, which JSON cannot hold.
func (s *Side) Set(metric string, v float64) {
	if s.Medians == nil {
		s.Medians = map[string]float64{}
	}
	if !math.IsNaN(v) && !math.IsInf(v, 0) {
		s.Medians[metric] = round(v, 6)
	}
}

func round(v float64, digits int) float64 {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64) // always valid
	return v
}

// Read reads a result file.
func Read(path string) (*File, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f := &File{Versions: map[string]string{}}
	if err := json.Unmarshal(data, f); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// Resume returns the file at path, or an empty one if there is none. It refuses a file of another origin.
func Resume(path string, origin Origin) (*File, error) {
	f, err := Read(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return &File{Origin: origin, Versions: map[string]string{}}, nil
	case err == nil && f.Origin != origin:
		return nil, fmt.Errorf("%s is from another commit, machine or kind of run; delete it to start over\nfile: %+v\nnow:  %+v",
			path, f.Origin, origin)
	}
	return f, err
}

func (f *File) index(name string) int {
	return slices.IndexFunc(f.Rows, func(r Row) bool { return r.Name == name })
}

// Has reports whether a row was measured.
func (f *File) Has(name string) bool { return f.index(name) >= 0 }

// Set adds or replaces a row.
func (f *File) Set(r Row) {
	if i := f.index(r.Name); i >= 0 {
		f.Rows[i] = r
		return
	}
	f.Rows = append(f.Rows, r)
}

// Write replaces the file atomically. Each row takes one line.
func (f *File) Write(path string) error {
	data, err := json.Marshal(f)
	if err != nil {
		return err
	}
	data = bytes.ReplaceAll(data, []byte(`{"name":`), []byte("\n"+`{"name":`))
	if err := os.WriteFile(path+".tmp", append(data, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}
