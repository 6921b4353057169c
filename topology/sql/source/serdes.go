package source

import (
	"errors"
	"slices"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Packed returns the serde of rows with a fixed number of values, in state stores and repartition topics. A nil row is null.
func Packed(width int) serde.Serde[row.Row] { return packed(width) }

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

	loneDocument bool // JSON's null at lone counts as NULL
	truncations  bool // see OpenOptions

	reusesRows *bool // likewise
	reused     row.Row
}

// ForOneTask is for serde.Remembering.
func (f *formatted) ForOneTask() serde.Serde[row.Row] {
	own := *f
	if f.reusesRows != nil && *f.reusesRows {
		own.reused = make(row.Row, f.width)
	}
	return &own
}

func (f *formatted) Append(dst []byte, _ serde.Info, r row.Row) ([]byte, error) {
	return f.write(dst, r)
}

func (f *formatted) IsNull(r row.Row) bool {
	return r == nil || f.lone >= 0 && (!r[f.lone].Set || f.loneDocument && r[f.lone] == jsonNull)
}

func (f *formatted) Decode(b []byte, _ serde.Info) (row.Row, error) {
	r := f.reused
	if clear(r); r == nil {
		r = make(row.Row, f.width)
	}
	err := f.read(b, r)
	if err == nil {
		return r, nil
	}
	if errors.Is(err, ErrDeleted) {
		return nil, nil
	}
	if f.truncations && errors.Is(err, ErrTruncated) {
		return make(row.Row, f.width+1), nil
	}
	return r, err
}

// Encoder writes the rows of a source, which have all its columns, as records.
type Encoder struct {
	source Source
	Keys   []int // where the key columns are
	key    format.Writer
	value  *formatted
	fine   fineColumns

	documents documents
	nulled    documents // of a row of the key columns; see nulledKeyDocuments
}

// NewEncoder returns the encoder of a source. Its errors are those of Source.Check.
func NewEncoder(s Source, formats format.Formats) (*Encoder, error) {
	if err := s.Check(formats); err != nil {
		return nil, err
	}
	e, spec := &Encoder{source: s}, s.ValueSpec()
	var values []int
	for i, c := range s.Columns {
		if c.Key {
			e.Keys = append(e.Keys, i)
		}
		if !c.OnlyInKey {
			values = append(values, i)
		}
	}
	write, err := formats[s.ValueFormat].Writer(spec)
	if err != nil {
		return nil, err
	}
	write, e.fine = changingTimes(write, spec.Columns, inField), newFineColumns(s, format.AllSlots(len(s.Columns)))
	e.value = &formatted{write: write, lone: -1}
	if n := len(values); n > 0 && n < len(s.Columns) && values[n-1]-values[0] == n-1 {
		e.value.write = func(dst []byte, r row.Row) ([]byte, error) { return write(dst, r[values[0]:][:n:n]) }
	} else if n < len(s.Columns) {
		e.value.write = func(dst []byte, r row.Row) ([]byte, error) { return write(dst, Pick(r, values)) }
	}
	e.documents, e.nulled = notedDocuments(s, format.AllSlots(len(s.Columns))), nulledKeyDocuments(s, s.Slots(e.Keys))
	e.value.write = newDocuments(s, format.AllSlots(len(s.Columns))).writer(e.value.write)
	if len(values) == 1 && (s.Unwrapped || s.ValueFormat == KafkaFormat) {
		e.value.lone = values[0]
		e.value.loneDocument = s.ValueFormat == "AVRO" &&
			slices.ContainsFunc(e.documents, func(d document) bool { return d.slot == values[0] && !d.array })
	}
	if len(e.Keys) > 0 {
		e.key, err = KeyWriter(s, formats)
	}
	return e, err
}

// KeyOf encodes the values of the key columns. A key that is a single NULL, or has no columns, is null.
func (e *Encoder) KeyOf(values row.Row) (Key, error) { return e.keyWith(nil, values) }

// keyWith is KeyOf with an empty buffer, to which the key does not refer.
func (e *Encoder) keyWith(buffer []byte, values row.Row) (Key, error) {
	values, nulls := e.nulled.split(values)
	switch {
	case nulls.After != nil && e.source.Table:
		return Key{}, errNullKey
	case len(values) == 0, len(values) == 1 && !values[0].Set:
		return Key{}, nil
	case e.source.KeyFormat == KafkaFormat && e.source.Columns[e.Keys[0]].Type.Kind == row.Varchar:
		return Key{values[0].Text, true}, nil
	}
	b, err := e.key(buffer, values)
	return Key{string(b), true}, err
}

// Pick builds a row from some values of another.
func Pick(r row.Row, places []int) row.Row {
	picked := make(row.Row, len(places))
	for i, at := range places {
		picked[i] = r[at]
	}
	return picked
}
