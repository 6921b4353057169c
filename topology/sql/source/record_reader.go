package source

import (
	"errors"
	"fmt"
	"slices"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// RecordReader reads the records of a source outside a query. It is safe for concurrent use.
type RecordReader struct {
	// Columns are the columns of the source. A windowed source also has the key column WINDOWSTART.
	Columns []Column

	key, value format.Reader
	start      int // where the start of a window goes; -1: there is none
	session    bool
	fine       fineColumns
	documents  documents
	refusing   *RecordReader // refuses a date that begins with the day; nil: there are no dates
}

// NewRecordReader returns a reader for a source. Its errors are those of Source.Check.
func NewRecordReader(s Source, formats format.Formats) (r *RecordReader, err error) {
	if r, err = newRecordReader(s, formats); err != nil {
		return r, err
	}
	hasDates := false
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		if refusing, has := row.RefusingDayFirst(c.Type); has {
			s.Columns[i].Type, hasDates = refusing, true
		}
	}
	if hasDates {
		r.refusing, err = newRecordReader(s, formats)
	}
	return r, err
}

func newRecordReader(s Source, formats format.Formats) (r *RecordReader, err error) {
	if err := s.Check(formats); err != nil {
		return nil, err
	}
	r = &RecordReader{Columns: slices.Clone(s.Columns), start: -1, fine: newFineColumns(s, format.AllSlots(len(s.Columns)))}
	r.documents = notedDocuments(s, format.AllSlots(len(s.Columns)))
	var keySlots, valueSlots []int
	for i, c := range s.Columns {
		if c.Key {
			keySlots = append(keySlots, i)
		}
		if !c.OnlyInKey {
			valueSlots = append(valueSlots, i)
		}
	}
	if s.WindowMs > 0 {
		start := Column{Column: row.Column{Name: WindowStart, Type: row.Of(row.BigInt)}}
		r.start = Find(s.ColumnNames(), syntax.Name{Text: WindowStart})
		if r.start < 0 || s.Columns[r.start].Type.Kind != row.BigInt {
			if r.start >= 0 {
				start.Name += "_MS"
			}
			r.start, r.Columns = len(r.Columns), append(r.Columns, start)
		}
		r.Columns[r.start].Key, r.session = true, s.Session
	}
	if len(keySlots) > 0 {
		if r.key, err = fineKeyReader(s, formats, keySlots); err != nil {
			return nil, err
		}
	}
	r.value, err = formats[s.ValueFormat].Reader(s.ValueSpec(), valueSlots)
	return r, err
}

// ReadWithHeaders is Read with the microseconds that the record's headers add to its times.
func (r *RecordReader) ReadWithHeaders(k, value []byte, headers []records.Header) (row.Row, error) {
	values, err := r.Read(k, value)
	if err == nil {
		r.fine.restore(headers, values)
		r.documents.restore(headers, values)
	}
	return values, err
}

// ReadNoting is ReadWithHeaders, and also reports whether the record has a date for which row.BeginsWithDay holds.
//
// Unstable: it is for the engine's sinks.
func (r *RecordReader) ReadNoting(k, value []byte, headers []records.Header) (_ row.Row, dayFirst bool, _ error) {
	if r.refusing != nil {
		if values, err := r.refusing.ReadWithHeaders(k, value, headers); err == nil || errors.Is(err, serde.ErrUnavailable) {
			return values, false, err
		}
	}
	values, err := r.ReadWithHeaders(k, value, headers) // the first error may be that of another reading, as of a wrapped key
	return values, err == nil && r.refusing != nil, err
}

// Read returns a value for each of Columns. The columns of a null key or a null value are NULL.
func (r *RecordReader) Read(k, value []byte) (row.Row, error) {
	values := make(row.Row, len(r.Columns))
	if value != nil {
		if err := r.value(value, values); err != nil {
			return nil, err
		}
	}
	if k != nil && r.start >= 0 {
		inner, startMs, err := Key{string(k), true}.CutWindow()
		if err == nil && r.session {
			inner, _, err = inner.CutWindow()
		}
		if err != nil {
			return nil, err
		}
		k, values[r.start] = k[:len(inner.Text)], row.FromInt(startMs)
	}
	if k != nil && r.key != nil {
		if err := r.key(k, values); err != nil {
			return nil, fmt.Errorf("the key: %w", err)
		}
	}
	return values, nil
}
