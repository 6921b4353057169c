package schemaformat

import (
	"bytes"
	"slices"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Covers returns a test of whether the columns of s hold all that a value has, whichever schema it was written with. They do if each
// field of that schema is a column, and writing those columns with that schema gives the same bytes. So no nested field or digit is lost.
func (f withRegistry) Covers(s format.Spec) func(value []byte) (bool, error) {
	written := &registered.Reader[func([]byte) bool]{Registry: f.registry, Type: f.kind}
	written.Prepare = func(text schema.Schema, find finder) (func([]byte) bool, error) {
		l, err := f.parse(text, find)
		if err != nil {
			return nil, err
		}
		return roundTrip(l, s), nil
	}
	return func(value []byte) (bool, error) {
		survives, payload, err := written.Open(value)
		return err == nil && survives(payload), err
	}
}

func roundTrip(l layout, s format.Spec) (survives func(payload []byte) bool) {
	never := func([]byte) bool { return false }
	declared, found := s.Columns, columnsOf(l.root().fields, s.Columns)
	if len(found) == 0 || slices.Contains(found, -1) {
		return never
	}
	s.Columns = nil
	for _, at := range found {
		s.Columns = append(s.Columns, declared[at])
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
