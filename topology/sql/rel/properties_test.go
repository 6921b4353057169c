package rel

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: keys and append-only are found where they hold, and not elsewhere. Method: one operator over a table or a stream each. Package
// rewrite checks the keys of random plans against their rows.
func TestProperties(t *testing.T) {
	table, stream, now := scan(true), scan(false), &syntax.Call{Name: syntax.Name{Text: "unix_timestamp"}}
	foreignKey, lookup := []JoinKey{{Left: 1}}, node(&Join{Kind: Inner, Lookup: true}, 4, stream, table)
	for name, c := range map[string]struct {
		node *Node
		want string
	}{
		"stream":           {stream, "{[] true}"},
		"moved key":        {node(&Project{[]syntax.Expr{now, &Ref{}}}, 2, table), "{[[1]] false}"},
		"clock filter":     {node(&Filter{now}, 2, stream), "{[] false}"},
		"distinct":         {node(&Aggregate{GroupBy: []int{1, 0}}, 2, stream), "{[[0 1]] true}"},
		"grouped by key":   {node(&Aggregate{GroupBy: []int{1, 0}}, 2, table), "{[[1]] false}"},
		"dependent column": {node(&Aggregate{GroupBy: []int{1, 0}}, 2, node(&Join{Kind: Left}, 4, table, table)), "{[[1]] false}"},
		"dependent, right": {node(&Aggregate{GroupBy: []int{2, 3}}, 2, node(&Join{Kind: Inner}, 4, table, table)), "{[[0]] false}"},
		"other side":       {node(&Aggregate{GroupBy: []int{0, 3}}, 2, node(&Join{Kind: Inner}, 4, table, table)), "{[[0 1]] false}"},
		"padded side":      {node(&Aggregate{GroupBy: []int{2, 3}}, 2, node(&Join{Kind: Left}, 4, table, table)), "{[[0 1]] false}"},
		"versions":         {node(&Aggregate{GroupBy: []int{2, 3}}, 2, lookup), "{[[0 1]] true}"},
		"global aggregate": {node(&Aggregate{Calls: []*syntax.Call{{}}}, 1, stream), "{[[]] false}"},
		"hopping":          {node(&Window{SizeMs: 2, AdvanceMs: 1}, 4, table), "{[[0 2] [0 3]] false}"},
		"sessions":         {node(&Window{SizeMs: 2, Session: true}, 4, stream), "{[] false}"},
		"deduplication":    {node(&Rank{Function: "ROW_NUMBER", PartitionBy: []int{1}, Limit: 1}, 2, stream), "{[[1]] false}"},
		"ties":             {node(&Rank{Function: "RANK", Limit: 1, Numbered: true}, 3, stream), "{[] false}"},
		"foreign key":      {node(&Join{Kind: Left, Keys: foreignKey}, 4, table, table), "{[[0]] false}"},
		"right join":       {node(&Join{Kind: Right, Keys: foreignKey}, 4, table, table), "{[[0 2]] false}"},
		"full join":        {node(&Join{Kind: Full, Keys: foreignKey}, 4, table, table), "{[] false}"},
		"look-up":          {node(&Join{Kind: Left, Lookup: true}, 4, stream, table), "{[] true}"},
	} {
		if got := fmt.Sprint(PropertiesOf(c.node)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
