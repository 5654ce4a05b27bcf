package chart

import (
	"encoding/xml"
	"slices"
	"testing"
)

func TestBarsShareOneScale(t *testing.T) {
	svg, err := Chart{Servers: [2]string{"<a>", "b&c"}, Rows: []Row{{Values: [2]float64{200, 100}}, {Values: [2]float64{4, 8}}}}.SVG()
	if err != nil {
		t.Fatal(err)
	}
	var image struct {
		Bars []struct {
			Width int `xml:"width,attr"`
		} `xml:"rect"`
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal(svg, &image); err != nil {
		t.Fatal(err)
	}
	var widths []int
	for _, bar := range image.Bars[2:] { // after the legend
		widths = append(widths, bar.Width)
	}
	if want := []int{longestBar, longestBar / 2, longestBar / 4, longestBar / 2}; !slices.Equal(widths, want) {
		t.Errorf("bars are %v long, want %v", widths, want)
	}
	for _, want := range []string{"<a>", "b&c", "2.0×", "0.5×"} {
		if !slices.Contains(image.Texts, want) {
			t.Errorf("%q lacks %q", image.Texts, want)
		}
	}
}

func TestNothingToDraw(t *testing.T) {
	for _, c := range []Chart{{}, {Rows: []Row{{Values: [2]float64{1, 0}}}}} {
		if _, err := c.SVG(); err == nil {
			t.Errorf("%+v: no error", c)
		}
	}
}
