package schemaformat

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Covers returns a test of whether the columns of s hold all that a value has, whichever schema it was written with. They do if each
// field of that schema is a column, and writing those columns with that schema gives the same bytes. So no nested field or digit is lost.
//
// The fields named in dropped need no column, in a schema that SQL has derived. In another producer's schema they are that producer's.
func (f withRegistry) Covers(s format.Spec, dropped []string) func(value []byte) (bool, error) {
	written := &registered.Reader[func([]byte) bool]{Registry: f.registry, Type: f.kind}
	written.Prepare = func(text schema.Schema, find finder) (func([]byte) bool, error) {
		l, err := f.parse(text, find)
		if err != nil {
			return nil, err
		}
		return roundTrip(l, s, dropped), nil
	}
	return func(value []byte) (bool, error) {
		survives, payload, err := written.Open(value)
		return err == nil && survives(payload), err
	}
}

func roundTrip(l layout, s format.Spec, dropped []string) (survives func(payload []byte) bool) {
	never := func([]byte) bool { return false }
	declared, found := s.Columns, columnsOf(l.root().fields, s.Columns)
	if len(found) == 0 {
		return never
	}
	s.Columns = nil
	for i, f := range l.root().fields {
		written, err := f.natural()
		switch at := found[i]; {
		case at >= 0 && err != nil:
			s.Columns = append(s.Columns, declared[at])
		case at >= 0:
			s.Columns = append(s.Columns, row.Column{Name: declared[at].Name, Type: narrowed(declared[at].Type, written)})
		case err == nil && l.derived() && slices.ContainsFunc(dropped, func(name string) bool { return strings.EqualFold(name, f.name) }):
			if _, isJSON := l.(*jsonLayout); isJSON && written.Kind == row.Double { // its numbers have any digits
				written = row.Of(row.Numeric)
			}
			s.Columns = append(s.Columns, row.Column{Name: f.name, Type: written})
		default:
			return never
		}
	}
	read, errRead := l.reader(s, format.AllSlots(len(s.Columns)))
	write, errWrite := l.writer(s)
	if errRead != nil || errWrite != nil {
		return never
	}
	return func(payload []byte) bool {
		r := make(row.Row, len(s.Columns))
		if read(payload, r) != nil {
			return false
		}
		again, err := write(nil, r)
		return err == nil && bytes.Equal(again, payload)
	}
}

// narrowed returns a declared type with the written types in the places where it is only wider, as VARCHAR is than INT. The schema
// cannot write the wider type, although that holds each of its values.
func narrowed(declared, written row.Type) row.Type {
	isWhole := written.Kind == row.Int || written.Kind == row.BigInt
	isExact := isWhole || written.Kind == row.Decimal
	switch k := declared.Kind; {
	case k == row.Varchar && (isWhole || written.Kind == row.Boolean), k == row.Double && written.Kind == row.Int, k == row.BigInt && isWhole,
		k == row.Numeric && isExact, k == row.Decimal && isExact && declared.Scale >= written.Scale:
		return written
	case k != written.Kind:
	case declared.Element != nil:
		declared.Element = new(narrowed(*declared.Element, *written.Element))
	case k == row.Struct:
		declared.Fields = slices.Clone(declared.Fields)
		for i, f := range declared.Fields {
			if at := slices.IndexFunc(written.Fields, func(w row.Column) bool { return w.Name == f.Name }); at >= 0 {
				declared.Fields[i].Type = narrowed(f.Type, written.Fields[at].Type)
			}
		}
	}
	return declared
}

// HasColumns returns a test of whether each field of a value's schema has a column, at any depth. whole is a STRUCT of the columns of s
// and of the key. It compares once per schema, and accepts a value that cannot be read. The test is safe for concurrent use.
func (f withRegistry) HasColumns(s format.Spec, whole row.Type) func(value []byte) bool {
	written := &registered.Reader[func([]byte) bool]{Registry: f.registry, Type: f.kind}
	written.Prepare = func(text schema.Schema, find finder) (func([]byte) bool, error) {
		l, err := f.parse(text, find)
		if err != nil {
			return nil, err
		}
		var answers sync.Map // by *node
		return func(payload []byte) bool {
			n, t := l.root(), whole
			if file, ok := l.(*protobufLayout); ok {
				n, _ = file.named(payload)
			}
			answer, known := answers.Load(n)
			if !known {
				if n != nil && standsAlone(n, s) {
					t = s.Columns[0].Type
				}
				answer = n == nil || new(budget).hasColumns(n, t)
				answers.Store(n, answer)
			}
			return answer.(bool)
		}, nil
	}
	return func(value []byte) bool {
		hasColumns, payload, err := written.Open(value)
		return err != nil || hasColumns(payload)
	}
}

// hasColumns follows t, as a reader does, so it terminates for a recursive schema too.
func (b *budget) hasColumns(n *node, t row.Type) bool {
	switch {
	case b.spend() != nil:
		return false
	case n.branches != nil:
		return !slices.ContainsFunc(n.branches, func(branch *node) bool { return !b.hasColumns(branch, t) })
	case n.t.Kind == row.Decimal && t.Kind == row.Decimal:
		return n.t.Scale <= t.Scale
	case t.Kind == row.Decimal: // a double or a string may have any number of places
		return n.t.Kind != row.Double && n.t.Kind != row.Varchar
	case n.t.Kind != t.Kind || !t.Nested(): // it is read whole, or rejected
		return true
	case t.Kind != row.Struct:
		return b.hasColumns(n.element, *t.Element)
	}
	for i, at := range columnsOf(n.fields, t.Fields) {
		if at < 0 || !b.hasColumns(n.fields[i].node, t.Fields[at].Type) {
			return false
		}
	}
	return true
}
