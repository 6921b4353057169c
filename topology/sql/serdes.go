package sql

import (
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// packed is the serde of rows with a fixed number of values, in state stores and repartition topics. A nil row is null.
type packed int

func (packed) Append(dst []byte, _ serde.Info, r row.Row) ([]byte, error) {
	return row.AppendPacked(dst, r...), nil
}
func (packed) IsNull(r row.Row) bool { return r == nil }
func (packed) Format() string        { return "sql row" }

func (width packed) Decode(b []byte, _ serde.Info) (row.Row, error) {
	r, err := row.Unpack(make(row.Row, 0, width), string(b))
	if err != nil || len(r) != int(width) {
		return nil, row.ErrDamaged
	}
	return r, nil
}

// formatted is the serde of the values of a stream or a table. It has only a reader for an input, and only a writer for an
// output.
type formatted struct {
	width int
	read  format.Reader
	write format.Writer
	lone  int // the index of the unwrapped value, whose NULL makes the record's value null; -1: none
}

func (f *formatted) Append(dst []byte, _ serde.Info, r row.Row) ([]byte, error) {
	return f.write(dst, r)
}
func (f *formatted) IsNull(r row.Row) bool { return r == nil || f.lone >= 0 && !r[f.lone].Set }

func (f *formatted) Decode(b []byte, _ serde.Info) (row.Row, error) {
	r := make(row.Row, f.width)
	return r, f.read(b, r)
}

// encoder writes the rows of a source, which have all its columns, as records.
type encoder struct {
	source Source
	keys   []int // where the key columns are
	key    format.Writer
	value  *formatted
}

func newEncoder(s Source, formats format.Formats) (*encoder, error) {
	if err := s.Check(formats); err != nil {
		return nil, err
	}
	e, spec := &encoder{source: s}, s.ValueSpec()
	var values []int
	for i, c := range s.Columns {
		if c.Key {
			e.keys = append(e.keys, i)
		}
		if !c.OnlyInKey {
			values = append(values, i)
		}
	}
	write, err := formats[s.ValueFormat].Writer(spec)
	if err != nil {
		return nil, err
	}
	e.value = &formatted{write: write, lone: -1}
	if len(values) < len(s.Columns) {
		e.value.write = func(dst []byte, r row.Row) ([]byte, error) { return write(dst, pick(r, values)) }
	}
	if len(values) == 1 && (s.Unwrapped || s.ValueFormat == kafkaFormat) {
		e.value.lone = values[0]
	}
	if len(e.keys) > 0 {
		e.key, err = formats[s.KeyFormat].Writer(s.KeySpec())
	}
	return e, err
}

// keyOf encodes the values of the key columns. A key that is a single NULL, or has no columns, is null.
func (e *encoder) keyOf(values row.Row) (key, error) {
	switch {
	case len(values) == 0, len(values) == 1 && !values[0].Set:
		return key{}, nil
	case e.source.KeyFormat == kafkaFormat && e.source.Columns[e.keys[0]].Type.Kind == row.Varchar:
		return key{values[0].Text, true}, nil
	}
	b, err := e.key(nil, values)
	return key{string(b), true}, err
}

// pick builds a row from some values of another.
func pick(r row.Row, places []int) row.Row {
	picked := make(row.Row, len(places))
	for i, at := range places {
		picked[i] = r[at]
	}
	return picked
}
