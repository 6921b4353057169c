package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// tableFunction is a function in FROM whose arguments are resolved.
type tableFunction struct {
	*syntax.TableFunction
	b     *binder
	exprs []syntax.Expr // one scalar expression, or the set-returning calls
	set   bool
}

func (b *binder) tableFunction(item *syntax.TableFunction, lateral *scope) *tableFunction {
	s, c := &scope{parent: lateral}, clause{name: "the arguments of a function in FROM"}
	name := strings.ToUpper(item.Call.Name.Text)
	f := &tableFunction{TableFunction: item, b: b, set: b.exprScope().IsSetReturning(name) || name == "GENERATE_SERIES"}
	if !f.set {
		f.exprs = []syntax.Expr{b.expression(item.Call, s, c)}
		return f
	}
	e := b.resolveCall(b.relocated(item.Call).(*syntax.Call), s, c)
	if f.exprs = []syntax.Expr{e}; name == "UNNEST" && len(e.Args) > 1 {
		f.exprs = mapped(e.Args, func(array syntax.Expr) syntax.Expr { return call(e.Pos, name, array) })
	}
	return f
}

// after evaluates the function for each row of t. The result has the columns of t too, but names only the function's.
func (f *tableFunction) after(t *table, outer bool) *from {
	b := f.b
	var columns, ordinality []*column
	if f.Ordinality {
		ordinality = []*column{b.newColumn("ordinality", typeBigInt)}
	}
	if f.set {
		n, op := b.build(f.Pos, t), &rel.Unnest{Ordinality: f.Ordinality, Outer: outer}
		for _, e := range f.exprs {
			op.Calls = append(op.Calls, n.call(e.(*syntax.Call)))
			columns = append(columns, b.newColumns(b.setColumns(e.(*syntax.Call)))...)
		}
		f.name(columns)
		t = n.finish(op, t.columns, columns, ordinality)
	} else {
		columns = []*column{b.newColumn("", b.typeOf(f.exprs[0]))}
		f.name(columns)
		exprs := append(variables(t.columns, f.Pos), f.exprs[0])
		if f.Ordinality {
			exprs = append(exprs, b.cast(integer(f.Pos, 1), typeBigInt))
		}
		t = b.project(t, slices.Concat(t.columns, columns, ordinality), exprs)
	}
	scalar := len(columns) == 1
	if scalar && columns[0].typ.Kind == row.Struct {
		t, columns = b.extend(t, fieldsOf(columns[0].at(f.Pos), columns[0].typ)...)
		scalar = false
	}
	out := &from{table: t, record: record{changes: true}, fields: mapped(append(columns, ordinality...), fieldOf)}
	b.named(out, f.Call.Name, f.Alias).relations[0].scalar = scalar && !f.Ordinality
	return out
}

// name calls the columns that have no name of their own after the function, or a single one after the alias.
func (f *tableFunction) name(columns []*column) {
	name := strings.ToLower(f.Call.Name.Text)
	if len(columns) == 1 {
		name = cmp.Or(f.b.spelling(f.Alias.Name), name)
	}
	for _, c := range columns {
		if c.name == "" || strings.EqualFold(c.name, f.Call.Name.Text) {
			c.name = name
		}
	}
}
