package report

import (
	"encoding/xml"
	"fmt"
	"strings"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report/words"
)

// These types define the JUnit XML that most tools accept, with a suite for each run and a case for each check.
type (
	testSuites struct {
		XMLName  xml.Name    `xml:"testsuites"`
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Errors   int         `xml:"errors,attr"`
		Skipped  int         `xml:"skipped,attr"`
		Time     string      `xml:"time,attr"`
		Suites   []testSuite `xml:"testsuite"`
	}
	testSuite struct {
		Name       string     `xml:"name,attr"`
		Tests      int        `xml:"tests,attr"`
		Failures   int        `xml:"failures,attr"`
		Errors     int        `xml:"errors,attr"`
		Skipped    int        `xml:"skipped,attr"`
		Time       string     `xml:"time,attr"`
		Timestamp  string     `xml:"timestamp,attr"`
		Hostname   string     `xml:"hostname,attr"`
		Properties []property `xml:"properties>property"`
		Cases      []testCase `xml:"testcase"`
	}
	property struct {
		Name  string `xml:"name,attr"`
		Value string `xml:"value,attr"`
	}
	testCase struct {
		Name      string   `xml:"name,attr"`
		ClassName string   `xml:"classname,attr"`
		Time      string   `xml:"time,attr"`
		Failure   *problem `xml:"failure,omitempty"`
		Error     *problem `xml:"error,omitempty"`
		Skipped   *problem `xml:"skipped,omitempty"`
		Out       string   `xml:"system-out,omitempty"`
	}
	problem struct {
		Message string `xml:"message,attr"`
		Type    string `xml:"type,attr,omitempty"`
		Text    string `xml:",chardata"`
	}
)

func junit(runs ...Summary) ([]byte, error) {
	all := testSuites{Name: "quoin-lab"}
	var seconds float64
	for _, s := range runs {
		suite := newSuite(s)
		all.Tests += suite.Tests
		all.Failures += suite.Failures
		all.Errors += suite.Errors
		all.Skipped += suite.Skipped
		seconds += s.DurationMS / 1000
		all.Suites = append(all.Suites, suite)
	}
	all.Time = fmt.Sprintf("%.3f", seconds)
	data, err := xml.MarshalIndent(all, "", "  ")
	return append([]byte(xml.Header), append(data, '\n')...), err
}

func newSuite(s Summary) testSuite {
	suite := testSuite{
		Name: s.Title(), Time: fmt.Sprintf("%.3f", s.DurationMS/1000),
		Timestamp: s.Started.UTC().Format("2006-01-02T15:04:05"), Hostname: s.Host,
		Properties: []property{{"seed", fmt.Sprint(s.Seed)}, {"replay", s.Replay}, {"lab.version", s.Lab.Version}, {"lab.commit", s.Lab.Commit}},
	}
	for i, b := range s.Binaries {
		prefix := fmt.Sprintf("binary.%d.", i)
		suite.Properties = append(suite.Properties, property{prefix + "name", b.Name}, property{prefix + "version", b.Version},
			property{prefix + "commit", b.Commit}, property{prefix + "path", b.Path}, property{prefix + "sha256", b.SHA256})
	}
	for _, c := range s.Checks {
		suite.Cases = append(suite.Cases, newCase(s, c))
	}
	// Without a case of its own, an inconclusive or skipped run would look as if it had passed.
	whole := testCase{Name: "run", ClassName: className(s), Time: "0.000"}
	switch {
	case s.Command != nil && len(suite.Cases) > 0: // Its first case is the whole run, and no name depends on the outcome or the seed.
		suite.Name = s.Scenario
		suite.Cases[0].Out = s.Command.text() + "repeat: " + s.Replay
		if s.Verdict == Inconclusive {
			suite.Cases[0].Skipped, suite.Cases[0].Error = nil, &problem{Message: s.Sentence, Type: Inconclusive}
		}
	case s.Verdict == Inconclusive:
		whole.Error = &problem{Message: s.Sentence, Type: Inconclusive}
		suite.Cases = append(suite.Cases, whole)
	case s.Verdict == Skipped:
		whole.Skipped = &problem{Message: s.Sentence}
		suite.Cases = append(suite.Cases, whole)
	}
	for _, c := range suite.Cases {
		suite.Tests++
		switch {
		case c.Failure != nil:
			suite.Failures++
		case c.Error != nil:
			suite.Errors++
		case c.Skipped != nil:
			suite.Skipped++
		}
	}
	return suite
}

func newCase(s Summary, c Check) testCase {
	one := testCase{Name: c.Name, ClassName: className(s), Time: fmt.Sprintf("%.3f", c.TookMS/1000), Out: oneLine(c.What + " " + c.Judged)}
	if s.Command != nil {
		one.Out = strings.TrimSpace(one.Out + "\n" + s.Command.findingsOf(c.Name))
	}
	switch c.Verdict {
	case Skipped:
		one.Skipped = &problem{Message: c.Skipped}
	case Failed:
		var texts []string
		for _, f := range s.Findings {
			if f.Check == c.Name && len(texts) < 20 {
				texts = append(texts, fmt.Sprintf("at %.3f s: %s", f.AtMS/1000, f.Text))
			}
		}
		one.Failure = &problem{Message: pluralize(c.Findings, "finding", "findings"), Type: c.Name, Text: strings.Join(texts, "\n") + "\n" + s.Replay}
		if len(texts) > 0 {
			one.Failure.Message = words.Text(oneLine(texts[0]), 300)
		}
		if c.Name == history.CheckOfFaults { // not the server's failure
			one.Error, one.Failure = one.Failure, nil
		}
	}
	return one
}

// className groups the cases of a scenario. It replaces dots, which would create further groups.
func className(s Summary) string { return "lab." + strings.ReplaceAll(s.Scenario, ".", "_") }
