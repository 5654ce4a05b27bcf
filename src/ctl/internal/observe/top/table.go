package top

import (
	"cmp"
	"fmt"
	"slices"
)

// A Section selects the tables to show below the members.
type Section string

// The sections.
const (
	Overview       Section = "overview"
	ClientSection  Section = "clients"
	PrefixSection  Section = "prefixes"
	KeySection     Section = "keys"
	MethodSection  Section = "methods"
	WatcherSection Section = "watchers"
	SpaceSection   Section = "space"
)

// Sections lists all sections, the default first.
var Sections = []Section{Overview, ClientSection, PrefixSection, KeySection, MethodSection, WatcherSection, SpaceSection}

// ShowsSpace reports whether the section needs Sample.Space.
func (s Section) ShowsSpace() bool { return s == Overview || s == SpaceSection }

// Table is a list as text. An empty cell means zero or unknown.
type Table struct {
	Title   string
	Columns []Column
	// Rows are ranked. See Head.
	Rows []Row
	// Empty is shown if there are no rows.
	Empty string
}

// Column describes a column.
type Column struct {
	Title   string
	Numeric bool
	// Sorted means that the rows are ranked by this column.
	Sorted bool
	// optional columns are dropped from a narrow terminal, the highest value first.
	optional int
}

// Row is a row of a table.
type Row struct {
	Cells []string
	// Alert marks a row that shows a problem. One of its cells says which.
	Alert bool
	// Key is the key or prefix that the first cell names, unless it is truncated.
	Key      []byte
	IsPrefix bool
	// Depth is the indentation of the first cell.
	Depth    int
	position int
}

// Head returns the first n rows in the order in which to show them, and only the columns in which one of them has a value.
func (t Table) Head(n int) Table {
	t.Rows = head(t.Rows, n)
	slices.SortStableFunc(t.Rows, func(a, b Row) int { return cmp.Compare(a.position, b.position) })
	for i := len(t.Columns) - 1; i > 0; i-- {
		if !slices.ContainsFunc(t.Rows, func(r Row) bool { return r.Cells[i] != "" }) {
			t = t.without(i)
		}
	}
	return t
}

func (t Table) without(column int) Table {
	t.Columns, t.Rows = slices.Concat(t.Columns[:column], t.Columns[column+1:]), slices.Clone(t.Rows)
	for i, r := range t.Rows {
		t.Rows[i].Cells = slices.Concat(r.Cells[:column], r.Cells[column+1:])
	}
	return t
}

// Summary describes the whole load in one line.
func (r *Report) Summary() string {
	return fmt.Sprintf("Last %s: %s requests/s, %s/s in, %s/s out", period(r.WindowSeconds),
		cmp.Or(unlessZero(r.Total.Requests, rate), "0"), size(r.Total.ReceivedBytes), size(r.Total.SentBytes))
}

// Remarks returns the members' errors and the notes, safe to display.
func (r *Report) Remarks() (lines []string) {
	for _, m := range r.Members {
		if m.Error != "" {
			lines = append(lines, sentence(fmt.Sprintf("No data from %s: %s.", m.Name, m.Error)))
		}
	}
	for _, note := range r.Notes {
		lines = append(lines, sentence(note))
	}
	return lines
}

// Tables returns the table of members, followed by those of a section. It leaves out those for which no member has data.
func (r *Report) Tables(section Section) []Table {
	has := func(source string) bool {
		return slices.ContainsFunc(r.Members, func(m Member) bool { return m.Source == source })
	}
	tables := []Table{r.memberTable()}
	for _, t := range []struct {
		section               Section
		available, inOverview bool
		build                 func() Table
	}{
		{ClientSection, has(fromUsage), true, r.clientTable},
		{PrefixSection, has(fromUsage), true, func() Table { return r.keyTable("Prefixes", "Prefix", r.Prefixes, true) }},
		{KeySection, has(fromUsage), false, func() Table { return r.keyTable("Keys", "Key", r.Keys, false) }},
		{MethodSection, has(fromUsage) || has(fromMetrics), has(fromMetrics), r.methodTable},
		{WatcherSection, has(fromUsage) || has(fromMetrics), len(r.Watchers) > 0, r.watcherTable},
		{SpaceSection, r.Space != nil, true, r.spaceTable},
	} {
		if t.available && (section == t.section || section == Overview && t.inOverview) {
			tables = append(tables, t.build())
		}
	}
	return tables
}

func number(title string, optional int) Column {
	return Column{Title: title, Numeric: true, optional: optional}
}

func (r *Report) memberTable() Table {
	t := Table{Title: "Members", Columns: []Column{
		{Title: "Member"}, {Title: "State"}, number("Req/s", 1), number("Bytes/s", 7), number("Memory", 3), number("Held", 2),
		number("Waiting", 0), number("Refused", 4), number("Reset", 5), number("DB size", 6),
	}}
	for _, m := range r.Members {
		state := "ok"
		switch {
		case m.Error != "":
			state = "no data"
		case m.Overloaded:
			state = "overloaded"
		}
		t.Rows = append(t.Rows, Row{Alert: state != "ok", Cells: []string{
			name(m.Name), state, unlessZero(m.Requests, rate), unlessZero(m.bytes(), size), sizeOf(m.ProcessBytes, m.MemoryLimitBytes),
			sizeOf(m.HeldBytes, m.HeldLimitBytes), unlessZero(m.WaitingRequests, integer), unlessZero(m.RefusedRequests, integer),
			unlessZero(m.ResetStreams, integer), sizeOf(m.DBSize, m.DBSizeQuota),
		}})
	}
	return t
}

// loadColumns are the columns of loadCells. The one by which rows are ranked is never dropped.
func (r *Report) loadColumns() []Column {
	column := func(title string, optional int, order Order) Column {
		if order == r.Sort {
			return Column{Title: title, Numeric: true, Sorted: true}
		}
		return number(title, optional)
	}
	return []Column{
		column("Share", 8, ByShare), column("Req/s", 2, ByRequests), number("Err/s", 6), column("Bytes/s", 1, ByBytes),
		column("Time/s", 7, ByTime), column("Held", 5, ByMemory), column("Peak", 9, ByMemory),
	}
}

func loadCells(c Consumer) []string {
	return []string{
		percent(c.Share), unlessZero(c.Requests, rate), unlessZero(c.Errors, rate), unlessZero(c.bytes(), size),
		unlessZero(c.Seconds, duration), unlessZero(c.HeldBytes, size), unlessZero(c.PeakBytes, size),
	}
}

const noRequests = "no requests"

// clientColumns are the columns of clientCells.
func clientColumns(title string) []Column {
	return []Column{{Title: title}, {Title: "User", optional: 3}, {Title: "Certificate", optional: 4}}
}

func clientCells(c Client) []string {
	if c.Certificate == c.User {
		c.Certificate = ""
	}
	return []string{cmp.Or(name(c.Address), "(all clients)"), name(c.User), name(c.Certificate)}
}

func (r *Report) clientTable() Table {
	t := Table{Title: "Clients", Empty: noRequests}
	t.Columns = slices.Concat(clientColumns("Client"), r.loadColumns(), []Column{number("Port", 10), {Title: "Mostly", optional: 3}})
	for _, c := range r.Clients {
		port := ""
		if c.Mostly != nil {
			port = unlessZero(int64(c.Mostly.Port), integer)
		}
		t.Rows = append(t.Rows, Row{Cells: slices.Concat(clientCells(c.Client), loadCells(c), []string{port, c.Mostly.activity()})})
	}
	return t
}

func (r *Report) keyTable(title, column string, list []Consumer, prefixes bool) Table {
	t := Table{Title: title, Empty: noRequests}
	t.Columns = slices.Concat([]Column{{Title: column}}, r.loadColumns(), []Column{{Title: "Mostly", optional: 6}})
	for _, c := range list {
		mostly := ""
		if c.Mostly != nil && c.Mostly.Text != c.Text {
			mostly = c.Mostly.Text
		}
		cells := slices.Concat([]string{cmp.Or(c.Text, allKeys)}, loadCells(c), []string{mostly})
		t.Rows = append(t.Rows, Row{Cells: cells, Key: c.whole(), IsPrefix: prefixes})
	}
	return t
}

// whole returns the key, or nil if it is truncated.
func (k Key) whole() []byte {
	if k.truncated() {
		return nil
	}
	return k.Key
}

func (r *Report) methodTable() Table {
	t := Table{Title: "Methods", Empty: noRequests, Columns: slices.Concat([]Column{{Title: "Method"}}, r.loadColumns())}
	for _, c := range r.Methods {
		t.Rows = append(t.Rows, Row{Cells: slices.Concat([]string{name(c.Method)}, loadCells(c))})
	}
	return t
}

func (r *Report) watcherTable() Table {
	t := Table{Title: "Watchers", Empty: "no watchers", Columns: slices.Concat(clientColumns("Watching client"), []Column{
		{Title: "Member", optional: 8}, {Title: "State"}, number("Streams", 9), number("Watchers", 2), number("Lagging", 7),
		number("Revs behind", 1), number("Queued", 6), {Title: "Key", optional: 5},
	})}
	for _, w := range r.Watchers {
		state := "ok"
		switch {
		case w.SlowStreams > 0:
			state = "slow"
		case w.LaggingWatchers > 0:
			state = "lagging"
		}
		if string(w.Key.Key) == "\x00" {
			w.Text = allKeys
		}
		t.Rows = append(t.Rows, Row{Alert: state != "ok", Cells: slices.Concat(clientCells(w.Client), []string{
			name(w.Member), state, integer(w.Streams), integer(w.Watchers), unlessZero(w.LaggingWatchers, integer),
			unlessZero(w.LagRevisions, integer), unlessZero(w.QueuedBytes, size), w.Text,
		})})
	}
	return t
}

func (r *Report) spaceTable() Table {
	s := r.Space
	title := fmt.Sprintf("Space (%s with history)", size(s.Total.Bytes))
	if !s.IncludesHistory {
		title = fmt.Sprintf("Space (%s without history)", size(s.Total.Bytes))
	}
	t := Table{Title: "Space on " + name(s.Member), Empty: "no keys", Columns: []Column{
		{Title: title}, number("Share", 3), {Title: "Size", Numeric: true, Sorted: true}, number("Live", 5), number("History", 1),
		number("Keys", 2), number("Revisions", 4),
	}}
	depths, positions := treeOrder(s.Largest)
	for i, e := range s.Largest {
		live := ""
		if s.IncludesHistory {
			live = unlessZero(e.LiveBytes, size)
		}
		t.Rows = append(t.Rows, Row{Key: e.whole(), IsPrefix: e.IsPrefix, Depth: depths[i], position: positions[i], Cells: []string{
			e.Text, percent(e.Share), size(e.Bytes), live, unlessZero(e.HistoryBytes, size), integer(e.Keys), unlessZero(e.Revisions, integer),
		}})
	}
	return t
}
