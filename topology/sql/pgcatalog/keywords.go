package pgcatalog

import (
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

func keywordRows(row.Row) (rows []row.Row, _ error) {
	for _, category := range pgtext.Keywords {
		for _, word := range category.Words {
			rows = append(rows, row.Row{row.FromText(word), row.FromText(category.Code), {}, {}, {}})
		}
	}
	return rows, nil
}

func quote(name string) string { return pgtext.QuoteIdentifier(name) }
