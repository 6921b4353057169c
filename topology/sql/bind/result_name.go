package bind

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// nameItems names the selected items that have no alias.
func (b *binder) nameItems(q *selection) {
	if b.postgres() {
		for i, it := range q.items {
			if !it.aliased {
				q.items[i].name = b.postgresName(it.expr)
			}
		}
		return
	}
	b.checkUniqueNames(q.items)
	taken := takenNames(q.items)
	for i, it := range q.items {
		if !it.aliased {
			q.items[i].name = taken.free(b.ksqlResultName(q, it.expr))
		}
	}
}

func (b *binder) checkUniqueNames(items []item) {
	seen := map[string]bool{}
	for _, it := range items {
		name := strings.ToLower(it.name)
		if seen[name] && name != "" {
			b.refuse(duplicateColumn, it.pos, "the result has a column %s already; give this one another name", syntax.QuoteName(it.name))
		}
		seen[name] = true
	}
}

// postgresName returns the name that PostgreSQL gives to the result of a resolved expression.
func (b *binder) postgresName(e syntax.Expr) string {
	if name := b.ownName(e); name != "" {
		return name
	}
	switch e := e.(type) {
	case *syntax.Cast:
		return typeName(e.Type)
	case *syntax.Case:
		return "case"
	case *syntax.Index:
		return b.postgresName(e.X)
	}
	return "?column?"
}

// ownName returns the name of e that an enclosing cast or CASE keeps, or "".
func (b *binder) ownName(e syntax.Expr) string {
	if name, ok := b.names[e]; ok {
		return name
	}
	switch e := e.(type) {
	case *variable:
		return e.label
	case *syntax.Field:
		return b.spelling(e.Name)
	case *syntax.Cast:
		return b.ownName(e.X)
	case *syntax.Index:
		return b.ownName(e.X)
	case *syntax.Case:
		return b.ownName(e.Else)
	case *syntax.Construct:
		if e.Kind == row.Struct {
			return "row"
		}
		return strings.ToLower(string(e.Kind))
	case *syntax.Call:
		if e.Name.Matches("array_slice") && len(e.Args) > 0 { // the parser's form of a[i:j]
			return b.ownName(e.Args[0])
		}
		return strings.ToLower(e.Name.Text)
	}
	return ""
}

var typeNames = map[row.Kind]string{
	row.Boolean: "bool", row.Int: "int4", row.BigInt: "int8", row.Double: "float8", row.Decimal: "numeric", row.Varchar: "text",
	row.Bytes: "bytea", row.Timestamp: "timestamptz", row.JSON: "jsonb",
}

func typeName(t row.Type) string {
	if t.Kind == row.Array && t.Postgres == "" {
		return typeName(*t.Element)
	}
	name, _, _ := strings.Cut(t.Postgres, "(")
	return cmp.Or(name, typeNames[t.Kind], strings.ToLower(string(t.Kind)))
}

// ksqlResultName returns the name of a resolved expression in the dialect ksql, or "" if it has no natural one.
func (b *binder) ksqlResultName(q *selection, e syntax.Expr) string {
	switch e := e.(type) {
	case *variable:
		if e.of != nil && len(q.from.relations) > 1 && b.selectedFromBothSides(q, e) {
			return e.of.name.Text + "_" + e.label
		}
		return e.label
	case *syntax.Call:
		return strings.ToLower(e.Name.Text)
	case *syntax.Field:
		return e.Name.Text
	case *syntax.Cast:
		return b.ksqlResultName(q, e.X)
	}
	return b.names[e]
}

// selectedFromBothSides reports whether another relation has a column like v, and several items without an alias have its name.
func (b *binder) selectedFromBothSides(q *selection, v *variable) bool {
	b.spend(len(q.items) / 16)
	n := 0
	for _, it := range q.items {
		if other, ok := it.expr.(*variable); ok && other.of != nil && !it.aliased && strings.EqualFold(other.label, v.label) {
			n++
		}
	}
	return n > 1 && slices.ContainsFunc(q.from.relations, func(r *relation) bool {
		return r != v.of && b.fieldsNamed(syntax.Name{Text: v.label}, r.fields) != nil
	})
}

// nameSet holds the names of a result, in lower case.
type nameSet struct {
	taken map[string]bool
	next  map[string]int // the first suffix of a name that may be free
}

func takenNames(items []item) nameSet {
	s := nameSet{map[string]bool{"": true}, map[string]int{}}
	for _, it := range items {
		s.taken[strings.ToLower(it.name)] = true
	}
	return s
}

// free takes name, or name_2 and so on. For "" it takes col_0, col_1 and so on.
func (s nameSet) free(name string) string {
	free, first := name, 2
	if name == "" {
		first = 0
	}
	for ; s.taken[strings.ToLower(free)]; s.next[name]++ {
		free = cmp.Or(name, "col") + "_" + strconv.Itoa(first+s.next[name])
	}
	s.taken[strings.ToLower(free)] = true
	return free
}
