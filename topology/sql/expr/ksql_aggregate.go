package expr

import (
	"fmt"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var ksqlAggregates = []*builtin{
	{names: "STDDEV_SAMPLE", forms: "(number) → DOUBLE", about: "The sample standard deviation; NULL for fewer than two values.",
		takes: []*class{numbers}, aggregate: deviation},
	{names: "TOPKDISTINCT", forms: "(x, k) → ARRAY", about: "The k largest distinct values, in descending order.",
		takes: []*class{scalars, wholes}, aggregate: ksqlTopKDistinct},
}

func ksqlTopKDistinct(c *call) accumulator {
	k, order := c.size(c.args[1]), pgOrder(c.args[0].Type)
	return collecting(row.ArrayOf(c.args[0].Type), func(s collection, v row.Value) {
		side := 1
		at, _ := s.search(func(u row.Value) bool { side = order(u, v); return side <= 0 })
		if side < 0 || side > 0 && s[0].Int() < k {
			s.push(at, v, k, k-1, c.fail)
		}
	})
}

// ksqlTopKRows is TOPK(x, other, …, k), which collects STRUCTs of all arguments but k.
func ksqlTopKRows(c *call) accumulator {
	last := len(c.args) - 1
	if last == 1 {
		return topK(c)
	}
	t := row.Type{Kind: row.Struct, Fields: []row.Column{{Name: "sort_col", Type: c.args[0].Type}}}
	for i, x := range c.args[1:last] {
		t.Fields = append(t.Fields, row.Column{Name: fmt.Sprint("col", i), Type: x.Type})
	}
	k, order := c.size(c.args[last]), pgOrder(c.args[0].Type)
	add := func(s collection, v row.Value) {
		key := partAt(v.Text, 0)
		if at, _ := s.search(func(u row.Value) bool { return order(partAt(u.Text, 0), key) < 0 }); at < s.end() || s[0].Int() < k {
			s.push(at, v, k, k-1, c.fail)
		}
	}
	a := collecting(row.ArrayOf(t), add)
	a.addFrom = func(state, args row.Row, _ row.Value) {
		if v := c.fail.array(args[:last]); v.Set {
			add(collection(state), v)
		}
	}
	return a
}
