package stored

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// rowsAsText is the response to a query.
type rowsAsText struct {
	columns []row.Column
	rows    []string
}

func (a *rowsAsText) Begin(h statements.Header) error { a.columns = h.Columns; return nil }
func (a *rowsAsText) Flush() error                    { return nil }

func (a *rowsAsText) Row(r row.Row, _ bool) error {
	var text []byte
	for i, c := range a.columns {
		text = append(row.AppendText(text, c.Type, r[i]), ';')
	}
	a.rows = append(a.rows, string(text))
	return nil
}

// compareQuery returns an error unless a query has these rows. want lists them sorted, with a semicolon after each value.
func compareQuery(ctx context.Context, m *cluster.Member, text, want string) error {
	var a rowsAsText
	if _, err := m.SQL().Query(ctx, statements.Request{Text: text}, &a); err != nil {
		return fmt.Errorf("%s: %w", text, err)
	}
	slices.Sort(a.rows)
	if got := fmt.Sprint(a.rows); got != want {
		return fmt.Errorf("%s gives %s, want %s", text, got, want)
	}
	return nil
}
