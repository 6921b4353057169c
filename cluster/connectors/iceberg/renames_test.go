package iceberg

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a source's own column x_1 does not count as an earlier x, whether the record still has it or not.
func TestRenameBesideNumberedColumn(t *testing.T) {
	long := schemaOf(data.TypeInt64, "")
	for _, later := range []*data.Schema{structOf("x", long), structOf("x", long, "x_1", long)} {
		w := newWorld(t)
		a := w.start(keyTypeChange, "rename")
		a.deliver(w.typed(structOf("x", daySchema, "x_1", long), int32(1), int64(2)))
		a.deliver(w.typed(later, []any{int64(3), nil}[:len(later.Fields)]...))
		w.expectTypes("x_2 date; x_1 long; x long")
		w.expect("x_2 x_1 x", "1 2 null", "null null 3")
		a.expectWarning("")
	}
}

// Goal: a field x_1 never joins the earlier values of x. Method: it comes with the new type, or later, with a schema or without.
func TestFieldWithNameOfRenamedColumn(t *testing.T) {
	for _, when := range []string{"at once", "later", "plain"} {
		w := newWorld(t)
		a := w.start(keyTypeChange, "rename")
		a.deliver(w.typed(structOf("x", textSchema), "old"))
		if when != "at once" {
			a.deliver(w.typed(structOf("x", idSchema), int32(1)))
			a = a.restart(keyTypeChange, "rename")
		}
		if when == "plain" {
			a.deliver(w.record(0, "", `{"x":2,"x_1":"own"}`))
		} else {
			a.deliver(w.typed(structOf("x", idSchema, "x_1", textSchema), int32(2), "own"))
		}
		if when == "at once" {
			w.expect("x_2 x x_1", "old null null", "null 2 own")
			a.expectWarning("")
		} else {
			w.expect("x_2 x x_1", "old null null", "null 1 null", "null 2 own")
			a.expectWarning(`from the column "x_1" to "x_2"`)
		}
	}
}

// Goal: no column stays only for nulls. Method: the column has had no value, in a file or in the buffer; or a truncation follows.
func TestRenameLeavesNoEmptyColumn(t *testing.T) {
	for _, mode := range []string{modeUpsert, modeAppend} {
		w := newWorld(t)
		a := w.start(keyMode, mode, keyTypeChange, "rename")
		row := func(id string, s *data.Schema, v any) {
			r := w.typed(structOf("n", textSchema, "v", s), id, v)
			r.Key.Tree = id
			must(t, a.write(r))
		}
		row("a", textSchema, nil)
		must(t, a.commit())
		row("b", textSchema, nil)
		row("c", daySchema, int32(1))
		must(t, a.commit())
		w.expectTypes("n string; v date")
		w.expect("n v", "a null", "b null", "c 1")
	}

	w := newWorld(t)
	w.captured = structOf("id", idSchema, "v", textSchema)
	a := w.start(keyTruncate, "true", keyTypeChange, "rename")
	a.deliver(w.capturedAs(nil, "1", `"hello"`))
	w.captured = structOf("id", idSchema, "v", bytesSchema)
	a.deliver(w.capturedAs(bytesSchema, "2", `"aGk="`))
	w.expect("id v_1 v", "1 hello null", "2 null hi")
	a.deliver(w.change("t", "", "", ""), w.capturedAs(bytesSchema, "2", `"aGk="`))
	w.expectTypes("id int; v binary")
	w.expect("id v", "2 hi")
}

// Goal: columns of nested types and of JSON keep their values and their mark when they are renamed, also over a restart.
func TestRenameOfNestedColumns(t *testing.T) {
	document := schemaOf(data.TypeString, data.NameJSON)
	for was, value := range map[*data.Schema]any{
		document: "1", {Type: data.TypeArray, Element: document}: []any{"1"}, {Type: data.TypeArray, Element: textSchema}: []any{},
		structOf("n", idSchema): data.Object{{Name: "n"}},
	} {
		w := newWorld(t)
		a := w.start(keyTypeChange, "rename")
		a.deliver(w.typed(structOf("x", was), value))
		rows := w.rows(orders, "x")
		a.deliver(w.typed(structOf("x", idSchema), int32(1)))
		a.restart(keyTypeChange, "rename").deliver(w.typed(structOf("x", was), nil))
		if w.expect("x_2", "null", "1", "null"); w.rows(orders, "x_1")[0] != rows[0] {
			t.Errorf("%q became %q", rows, w.rows(orders, "x_1"))
		}
	}
}

// Goal: rows without a key are still found after a column of nulls has been replaced.
func TestReplacedColumnWithoutKey(t *testing.T) {
	w := newWorld(t)
	w.captured = structOf("id", idSchema, "v", textSchema)
	a := w.start(keyTypeChange, "rename")
	a.deliver(w.change("c", "", "", `{"id":1,"v":null}`), w.change("c", "", "", `{"id":2,"v":null}`))
	w.captured = structOf("id", idSchema, "v", idSchema)
	a = a.restart(keyTypeChange, "rename")
	a.deliver(w.change("u", "", `{"id":1,"v":null}`, `{"id":1,"v":7}`), w.change("d", "", `{"id":2,"v":null}`, ""))
	w.expectTypes("id int; v int")
	w.expect("id v", "1 7")
	a.expectWarning("")
}
