package tpch

import (
	_ "embed"
	"fmt"
	"strings"
)

var (
	//go:embed tables.sql
	tables string
	//go:embed changes.sql
	changes string
	//go:embed queries.sql
	queries string
)

// Tables creates and fills the tables. There are about four line items for each order.
func Tables(seed, orders int) string { return script(tables, seed, orders) }

// Changes inserts, updates and deletes a few percent of the rows that Tables has made.
func Changes(seed, orders int) string { return script(changes, seed, orders) }

func script(text string, seed, orders int) string {
	sizes := strings.NewReplacer(":orders", fmt.Sprint(orders), ":parts", fmt.Sprint(max(orders/8, 200)),
		":customers", fmt.Sprint(max(orders/10, 150)), ":suppliers", fmt.Sprint(max(orders/150, 40)))
	return fmt.Sprintf("DO $$ BEGIN PERFORM setseed(sin(%d)); END $$;\n%s", seed, sizes.Replace(text))
}

// Queries returns the queries; the first is query 1.
func Queries() []string { return strings.Split(strings.TrimSuffix(queries, ";\n"), ";\n\n") }
