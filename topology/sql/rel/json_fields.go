package rel

import (
	"reflect"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// This file has every name of the stored form. A name is never changed or given another meaning.

// tagField holds the tag in the object of an operator or an expression.
const tagField = "is"

// tagged has a value of each operator and expression type that a plan can hold, by its tag.
var tagged = map[string]any{
	"scan": Scan{}, "values": Values{}, "project": Project{}, "filter": Filter{}, "unnest": Unnest{}, "union": Union{},
	"recursive": Recursive{}, "working_table": WorkingTable{}, "window": Window{}, "aggregate": Aggregate{}, "join": Join{},
	"rank": Rank{}, "over": Over{}, "sort": Sort{}, "limit": Limit{},

	"ref": Ref{}, "outer": Outer{}, "subplan": Subplan{}, "literal": syntax.Literal{}, "word": syntax.ColumnRef{},
	"unary": syntax.Unary{}, "binary": syntax.Binary{}, "is_null": syntax.IsNull{}, "in": syntax.In{}, "between": syntax.Between{},
	"like": syntax.Like{}, "case": syntax.Case{}, "cast": syntax.Cast{}, "call": syntax.Call{}, "index": syntax.Index{},
	"field": syntax.Field{}, "construct": syntax.Construct{}, "parameter": syntax.Parameter{}, "quantified": syntax.Quantified{},
	"lambda": syntax.Lambda{}, "variable": syntax.Variable{},
}

var tags = func() map[reflect.Type]string {
	byType := map[reflect.Type]string{}
	for tag, v := range tagged {
		byType[reflect.TypeOf(v)] = tag
	}
	return byType
}()

// fields maps the names of a JSON object to pointers into a struct.
type fields map[string]any

// fieldsOf returns the fields of the struct that v points to.
func fieldsOf(v any) fields {
	switch v := v.(type) {
	case *Plan:
		return fields{
			"root": &v.Root, "dialect": &v.Dialect, "visible": &v.Visible, "parameters": &v.Parameters, "emit": &v.Emit, "times": &v.Times,
		}
	case *Node:
		return fields{"op": &v.Op, "inputs": &v.Inputs, "columns": &v.Columns, "at": &v.Pos}
	case *row.Column:
		return fields{"name": &v.Name, "type": &v.Type}
	case *JoinKey:
		return fields{"left": &v.Left, "right": &v.Right, "null_equal": &v.NullEqual}
	case *TimeBounds:
		return fields{"left": &v.Left, "right": &v.Right, "low_ms": &v.LowMs, "high_ms": &v.HighMs, "grace_ms": &v.GraceMs}
	case *SortKey:
		return fields{"column": &v.Column, "descending": &v.Descending, "nulls_first": &v.NullsFirst}
	case *syntax.Name:
		return fields{"text": &v.Text, "quoted": &v.Quoted, "at": &v.Pos, "schema": &v.Schema}
	case *syntax.When:
		return fields{"if": &v.If, "then": &v.Then}
	case *syntax.Order:
		return fields{"x": &v.Expr, "descending": &v.Descending, "nulls_first": &v.NullsFirst,
			"nulls_as_usual": &v.NullsAsUsual} // the binder clears it, so no plan has it
	case *syntax.Over:
		return fields{"partition_by": &v.PartitionBy, "order_by": &v.OrderBy, "frame": &v.Frame}
	case *syntax.Frame:
		return fields{"unit": &v.Unit, "start": &v.Start, "end": &v.End}
	case *syntax.Bound:
		return fields{"side": &v.Side, "offset": &v.Offset}
	case Op:
		return operatorFields(v)
	case syntax.Expr:
		return expressionFields(v)
	}
	return nil
}

func operatorFields(op Op) fields {
	switch v := op.(type) {
	case *Scan:
		return fields{"source": &v.Source, "fields": &v.Fields}
	case *Values:
		return fields{"rows": &v.Rows, "exprs": &v.Exprs}
	case *Project:
		return fields{"exprs": &v.Exprs}
	case *Filter:
		return fields{"x": &v.Condition}
	case *Unnest:
		return fields{"calls": &v.Calls, "ordinality": &v.Ordinality, "outer": &v.Outer}
	case *Recursive:
		return fields{"id": &v.ID, "distinct": &v.Distinct}
	case *WorkingTable:
		return fields{"id": &v.ID}
	case *Window:
		return fields{"time": &v.Time, "size_ms": &v.SizeMs, "advance_ms": &v.AdvanceMs, "offset_ms": &v.OffsetMs, "session": &v.Session,
			"ends_at_last_row": &v.EndsAtLastRow, "partition_by": &v.PartitionBy, "grace_ms": &v.GraceMs, "retention_ms": &v.RetentionMs}
	case *Aggregate:
		return fields{"group_by": &v.GroupBy, "calls": &v.Calls, "ksql": &v.KSQL}
	case *Join:
		return fields{"kind": &v.Kind, "keys": &v.Keys, "bounds": &v.Bounds, "condition": &v.Condition, "lookup": &v.Lookup,
			"as_of": &v.AsOf, "lateral": &v.Lateral}
	case *Rank:
		return fields{"function": &v.Function, "partition_by": &v.PartitionBy, "order_by": &v.OrderBy, "offset": &v.Offset,
			"limit": &v.Limit, "numbered": &v.Numbered}
	case *Over:
		return fields{"partition_by": &v.PartitionBy, "order_by": &v.OrderBy, "calls": &v.Calls}
	case *Sort:
		return fields{"order_by": &v.OrderBy}
	case *Limit:
		return fields{"count": &v.Count, "offset": &v.Offset}
	}
	return nil
}

func expressionFields(e syntax.Expr) fields {
	switch v := e.(type) {
	case *Ref:
		return fields{"at": &v.Pos, "column": &v.Column, "type": &v.Type, "name": &v.Name}
	case *Outer:
		return fields{"at": &v.Pos, "arg": &v.Arg, "type": &v.Type}
	case *Subplan:
		return fields{"at": &v.Pos, "kind": &v.Kind, "root": &v.Root, "args": &v.Args, "type": &v.Type}
	case *syntax.Literal:
		return fields{"at": &v.Pos, "type": &v.Type, "value": &v.Value}
	case *syntax.ColumnRef: // a bare unit, as in DATEADD(DAYS, 1, t)
		return fields{"at": &v.Pos, "schema": &v.Schema, "of": &v.Of, "name": &v.Name}
	case *syntax.Unary:
		return fields{"at": &v.Pos, "op": &v.Op, "x": &v.X}
	case *syntax.Binary:
		return fields{"at": &v.Pos, "op": &v.Op, "x": &v.X, "y": &v.Y}
	case *syntax.IsNull:
		return fields{"at": &v.Pos, "x": &v.X}
	case *syntax.In:
		return fields{"at": &v.Pos, "x": &v.X, "list": &v.List}
	case *syntax.Between:
		return fields{"at": &v.Pos, "x": &v.X, "low": &v.Low, "high": &v.High}
	case *syntax.Like:
		return fields{"at": &v.Pos, "x": &v.X, "y": &v.Pattern, "escape": &v.Escape, "any_case": &v.AnyCase}
	case *syntax.Case:
		return fields{"at": &v.Pos, "operand": &v.Operand, "whens": &v.Whens, "else": &v.Else}
	case *syntax.Cast:
		return fields{"at": &v.Pos, "x": &v.X, "type": &v.Type}
	case *syntax.Call:
		return fields{"at": &v.Pos, "name": &v.Name, "args": &v.Args, "distinct": &v.Distinct, "filter": &v.Filter,
			"order_by": &v.OrderBy, "within_group": &v.WithinGroup, "over": &v.Over, "dialect": &v.Dialect}
	case *syntax.Index:
		return fields{"at": &v.Pos, "x": &v.X, "y": &v.At}
	case *syntax.Field:
		return fields{"at": &v.Pos, "x": &v.X, "name": &v.Name}
	case *syntax.Construct:
		return fields{"at": &v.Pos, "kind": &v.Kind, "names": &v.Names, "parts": &v.Parts}
	case *syntax.Parameter:
		return fields{"at": &v.Pos, "number": &v.Number}
	case *syntax.Quantified:
		return fields{"at": &v.Pos, "op": &v.Op, "all": &v.All, "x": &v.X, "y": &v.Array}
	case *syntax.Lambda:
		return fields{"at": &v.Pos, "parameters": &v.Parameters, "x": &v.Body}
	case *syntax.Variable:
		return fields{"at": &v.Pos, "name": &v.Name}
	}
	return nil
}

// requiredFields must be present in every object that has such a field. The others are left out if they are zero.
var requiredFields = []string{"root", "op", "x", "y", "low", "high", "if", "then", "whens", "list", "source"}
