package debezium

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: a database's type changes neither the fields that a view writes, nor a declaration of 0.3.0. Method: read and write each field.
func TestFieldsKeepTheirForm(t *testing.T) {
	text, formats := &data.Schema{Type: data.TypeString}, format.BuiltIn()
	for _, c := range []struct {
		name   string
		schema *data.Schema
		field  string
	}{
		{"interval", text, `"P-1Y-2M3DT-4H-5M-0.000001S"`}, {"interval", text, `"PT0S"`}, {"interval", text, `"PT100H10S"`},
		{"bpchar", text, `"NL "`}, {"money", text, `"-$1,000.50"`}, {"float4", &data.Schema{Type: data.TypeFloat32}, "0.1"},
		{"jsonb", &data.Schema{Type: data.TypeString, Name: data.NameJSON}, dbtype.NullJSON},
	} {
		described := fieldType(change.ColumnType{Name: c.name}.Mark(c.schema))
		if TypeChanged(typeOf(c.schema), described) || !TypeChanged(described, row.Of(row.Varchar)) {
			t.Errorf("%s: TypeChanged is wrong", c.name)
		}
		spec, r, in := format.Spec{Columns: []row.Column{{Name: "x", Type: described}}}, make(row.Row, 1), []byte(`{"x":`+c.field+"}")
		read, _ := formats[source.JSONFormat].Reader(spec, []int{0})
		write, _ := formats[source.JSONFormat].Writer(spec)
		if err := read(in, r); err != nil || !r[0].Set {
			t.Fatalf("%s is read as %v: %v", in, r, err)
		}
		if out, _ := write(nil, r); !json.Valid(out) || !reflect.DeepEqual(in, out) {
			t.Errorf("%s is written as %s", in, out)
		}
	}
}

// Goal: a label that the declaration lacks is reported only where the order is used. Method: check values as a stored query does.
func TestUnknownLabel(t *testing.T) {
	enum := fieldType(change.ColumnType{Name: "size", Labels: []string{"s"}}.Mark(&data.Schema{Type: data.TypeString}))
	failures := 0
	scope := expr.Scope{Failed: func(syntax.Pos, string) { failures++ }}
	for want, label := range []string{"s", "xl"} {
		if scope.Uses(syntax.Pos{}, enum, dbtype.Order)(row.FromText(label)); failures != want {
			t.Errorf("%d failures after %s", failures, label)
		}
	}
	if scope.Uses(syntax.Pos{}, enum, dbtype.Equality) != nil {
		t.Error("equality is checked")
	}
}
