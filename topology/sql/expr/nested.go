package expr

import (
	"iter"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxFields bounds the time that it takes to match the fields of two structs.
const maxFields = 2000

// parts walks packed values without unpacking them all.
func parts(packed string) iter.Seq2[int, row.Value] {
	return func(yield func(int, row.Value) bool) {
		for i := 0; ; i++ {
			v, rest, ok := row.Next(packed)
			if !ok || !yield(i, v) {
				return
			}
			packed = rest
		}
	}
}

func countParts(packed string) (n int64) {
	for range parts(packed) {
		n++
	}
	return n
}

// partAt returns the part with an index from 0, or NULL if there is none.
func partAt(packed string, at int64) row.Value {
	for i, v := range parts(packed) {
		if int64(i) == at {
			return v
		}
	}
	return null
}

func (b *binder) index(e *syntax.Index) Compiled {
	x, at := b.bind(e.X), b.bind(e.At)
	switch {
	case anyBad(x, at):
		return Compiled{}
	case x.Type.Kind == row.JSON, (x.Type.Kind == row.Array || x.Type.Kind == row.Struct) && b.scope.postgres():
		return b.pgIndex(e, x, at)
	case x.Type.Postgres == "name" && wholes.fits(at.Type):
		return b.pair(row.Type{Kind: row.Varchar, Postgres: "char"}, x, at, pgNameByte)
	case x.Type.Kind == row.Array && wholes.fits(at.Type):
		return b.pair(*x.Type.Element, x, at, func(u, v row.Value) row.Value {
			if v.Int() < 0 {
				return partAt(u.Text, countParts(u.Text)+v.Int())
			}
			return partAt(u.Text, v.Int()-1)
		})
	case x.Type.Kind == row.Map && texts.fits(at.Type):
		return b.pair(*x.Type.Element, x, at, func(u, v row.Value) row.Value {
			found := false
			for i, part := range parts(u.Text) {
				if found {
					return part
				}
				found = i%2 == 0 && part.Text == v.Text
			}
			return null
		})
	case x.Type.Kind == row.Array:
		return b.refuse(e.At, "an ARRAY is indexed by a whole number, not by %s; [1] is its first element", at.Type)
	case x.Type.Kind == row.Map:
		return b.refuse(e.At, "the keys of a MAP are VARCHAR, not %s; write the key in single quotes", at.Type)
	}
	return b.refuse(e, "[…] reads an ARRAY or a MAP, but %s is %s%s", shown(e.X), x.Type, readingHint[x.Type.Kind])
}

var readingHint = map[row.Kind]string{
	row.Struct:  "; write ->name",
	row.Map:     "; write ['key']",
	row.Array:   "; [1] is its first element",
	row.Varchar: "; EXTRACTJSONFIELD reads into JSON text",
}

func (b *binder) field(e *syntax.Field) Compiled {
	x := b.bind(e.X)
	if x.bad() {
		return Compiled{}
	}
	if x.Type.Kind != row.Struct {
		return b.refuse(e, "-> reads a STRUCT, but %s is %s%s", shown(e.X), x.Type, readingHint[x.Type.Kind])
	}
	i := fieldIndex(x.Type.Fields, e.Name.Text)
	if i < 0 || !e.Name.Matches(x.Type.Fields[i].Name) {
		var names []string
		for _, f := range x.Type.Fields {
			names = append(names, f.Name)
		}
		return b.refuse(e.Name.Pos, "there is no field %s in %s%s", clipped(e.Name.Text), shown(e.X), syntax.DidYouMean(e.Name.Text, names))
	}
	return b.apply(x.Type.Fields[i].Type, x, func(v row.Value) row.Value { return partAt(v.Text, int64(i)) }).Compiled
}

func (b *binder) construct(e *syntax.Construct) Compiled {
	all := b.bindAll(e.Parts...)
	if anyBad(all...) {
		return Compiled{}
	}
	t := row.Type{Kind: e.Kind}
	if b.scope.postgres() && isRowConstructor(e) {
		t.Postgres = "record"
	}
	switch e.Kind {
	case row.Map:
		return b.constructMap(e, all)
	case row.Array:
		element, ok := b.unify("the elements of an ARRAY", all)
		if !ok {
			return Compiled{}
		}
		t.Element = &element
	default:
		if len(e.Names) > maxFields {
			return b.refuse(e, "a STRUCT is made of %d fields at most; a MAP holds more", maxFields)
		}
		for i, name := range e.Names {
			if fieldIndex(t.Fields, name.Text) >= 0 {
				return b.refuse(name.Pos, "the STRUCT has a field %s already; give this one another name", clipped(name.Text))
			}
			t.Fields = append(t.Fields, row.Column{Name: name.Text, Type: all[i].Type})
		}
	}
	fail := b.failure(e)
	return b.fold(t, func(r row.Row) row.Value {
		var room [128]byte
		packed := room[:0]
		for i := range all {
			if packed = row.AppendPacked(packed, all[i].Eval(r)); len(packed) > MaxResultBytes {
				return fail(whyLarge)
			}
			b.building(len(packed), 1)
		}
		return row.FromText(string(packed))
	}, all...)
}

// constructMap keeps the last value of a key that is there twice.
func (b *binder) constructMap(e *syntax.Construct, all []operand) Compiled {
	var keys, values []operand
	for i := 0; i+1 < len(all); i += 2 {
		if key := all[i]; !texts.fits(key.Type) {
			return b.refuse(key.e, "the keys of a MAP are VARCHAR, not %s%s", key.Type, castHint(shown(key.e), key.Type, typeVarchar))
		}
		keys, values = append(keys, all[i]), append(values, all[i+1])
	}
	element, ok := b.unify("the values of a MAP", values)
	if !ok {
		return Compiled{}
	}
	fail := b.failure(e)
	return b.fold(row.MapOf(element), func(r row.Row) row.Value {
		entries, size := map[string]row.Value{}, 0
		for i := range keys {
			key, v := keys[i].Eval(r), values[i].Eval(r)
			if !key.Set {
				return fail("a key of the MAP is NULL")
			}
			if size += len(key.Text) + len(v.Text); size > MaxResultBytes {
				return fail(whyLarge)
			}
			entries[key.Text] = v
		}
		var packed []byte
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			packed = row.AppendPacked(packed, row.FromText(key), entries[key])
		}
		return fail.bounded(string(packed))
	}, all...)
}
