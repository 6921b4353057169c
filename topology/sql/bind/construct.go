package bind

import (
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func null(pos syntax.Pos) syntax.Expr { return &syntax.Literal{Pos: pos} }

func integer(pos syntax.Pos, n int) syntax.Expr {
	return &syntax.Literal{Pos: pos, Type: typeInt, Value: row.FromInt(int64(n))}
}

func text(pos syntax.Pos, s string) syntax.Expr {
	return &syntax.Literal{Pos: pos, Type: typeText, Value: row.FromText(s)}
}

func binary(x syntax.Expr, op string, y syntax.Expr) syntax.Expr {
	return &syntax.Binary{Pos: x.Position(), Op: op, X: x, Y: y}
}

func call(pos syntax.Pos, name string, args ...syntax.Expr) *syntax.Call {
	return &syntax.Call{Pos: pos, Name: syntax.Name{Text: name, Pos: pos}, Args: args}
}

// structOf returns a STRUCT of columns.
func structOf(pos syntax.Pos, columns []syntax.Expr) syntax.Expr {
	names := mapped(columns, func(e syntax.Expr) syntax.Name { return syntax.Name{Text: e.(*variable).label, Quoted: true, Pos: pos} })
	return &syntax.Construct{Pos: pos, Kind: row.Struct, Names: names, Parts: columns}
}

// fieldsOf returns the fields of e, which has the STRUCT type t.
func fieldsOf(e syntax.Expr, t row.Type) []syntax.Expr {
	return mapped(t.Fields, func(f row.Column) syntax.Expr {
		return &syntax.Field{Pos: e.Position(), X: e, Name: syntax.Name{Text: f.Name, Quoted: true, Pos: e.Position()}}
	})
}
