package results

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/quoin/tools/bench/chart"
)

// Generate returns what docs/performance.md and docs/performance.svg below root should contain, by path.
func Generate(root string) (map[string][]byte, error) {
	base := filepath.Join(root, "docs", "performance")
	f, err := Read(base + ".json")
	if err != nil {
		return nil, err
	}
	if f.Origin.Smoke {
		return nil, fmt.Errorf("%s.json is from a run with -quick, which must not be published", base)
	}
	old, err := os.ReadFile(base + ".md")
	if err != nil {
		return nil, err
	}
	page, pageErr := f.page(string(old))
	svg, chartErr := f.chart().SVG()
	return map[string][]byte{base + ".md": []byte(page), base + ".svg": svg}, errors.Join(pageErr, chartErr)
}

func (f *File) page(page string) (string, error) {
	for _, t := range tables {
		var err error
		if page, err = replace(page, t.marker, t.markdown(f)); err != nil {
			return "", err
		}
	}
	return replace(page, "method", f.method())
}

// replace puts text between a pair of markers.
func replace(page, marker, text string) (string, error) {
	begin, end := "<!-- generated: "+marker+" -->", "<!-- end: "+marker+" -->"
	before, rest, _ := strings.Cut(page, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("the page lacks %s, followed by %s", begin, end)
	}
	return before + begin + "\n\n" + text + "\n" + end + after, nil
}

// method also names the rows without a result, so that none is left out silently.
func (f *File) method() string {
	o := f.Origin
	text := fmt.Sprintf("All figures compare quoin at commit %.8s with etcd %s, both built with Go %s.\n",
		o.Commit, f.Versions["etcd"], strings.TrimPrefix(o.Go, "go"))
	text += fmt.Sprintf("Clients and servers share one machine: %d CPUs (%s), %d GiB of memory, %s, kernel %s.\n",
		o.Cores, o.CPU, o.MemoryGiB, o.Platform, o.Kernel)
	if missing := slices.DeleteFunc(Published(), f.Has); len(missing) > 0 {
		text += "These rows of the benchmark have no result at this commit: `" + strings.Join(missing, "`, `") + "`.\n"
	}
	return text
}

func (f *File) chart() chart.Chart {
	c := chart.Chart{
		Servers: [2]string{"quoin", "etcd"},
		Caption: fmt.Sprintf("Longer is better. Clients and servers share %d CPU cores.", f.Origin.Cores),
	}
	for _, b := range bars {
		at := f.index(b.row)
		if at < 0 {
			continue
		}
		row := chart.Row{Title: b.title, Detail: b.detail}
		for i, side := range []Side{f.Rows[at].Quoin, f.Rows[at].Etcd} {
			v := side.Medians[b.column.metric]
			if b.column == written && v > 0 {
				v = 1e6 / v // so that longer is better
			}
			row.Values[i], row.Labels[i] = v, number(v)
		}
		c.Rows = append(c.Rows, row)
	}
	return c
}
