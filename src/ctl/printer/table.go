package printer

import (
	"bufio"
	"fmt"

	"github.com/olekukonko/tablewriter"
	"github.com/olekukonko/tablewriter/tw"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/plain"
)

// table draws the lists of members and endpoints in a box, right aligned under centred headers.
type table struct {
	unsupported
	out *bufio.Writer
}

func (t *table) MemberList(r *pb.MemberListResponse) error {
	return t.draw(memberHeader, memberRows(r))
}
func (t *table) Health(list []Health) error { return t.draw(healthHeader, healthRows(list)) }
func (t *table) Status(list []Status) error { return t.draw(statusHeader, statusRows(list)) }
func (t *table) HashKV(list []HashKV) error { return t.draw(hashHeader, hashRows(list)) }

func (t *table) draw(header []string, rows [][]string) error {
	box := tablewriter.NewTable(t.out, tablewriter.WithRowAlignment(tw.AlignRight))
	box.Header(header)
	if err := box.Bulk(plainCells(rows)); err != nil {
		return fmt.Errorf("failed to build the table: %w", err)
	}
	if err := box.Render(); err != nil {
		return fmt.Errorf("failed to print the table: %w", err)
	}
	return t.out.Flush()
}

// plainCells escapes the cells of a table in place, so that each takes one line of one column.
func plainCells(rows [][]string) [][]string {
	for _, row := range rows {
		for i, cell := range row {
			row[i] = plain.Line(cell)
		}
	}
	return rows
}
