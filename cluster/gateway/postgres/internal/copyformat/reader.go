package copyformat

import (
	"errors"
	"io"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Reader decodes the rows of one COPY FROM. The texts of a row share one allocation.
type Reader struct {
	format  *Format
	columns []codec.Column
	data    window
	started bool
	err     error
	line    int64 // where the current row begins

	lines    lineScanner
	fields   []field
	decoded  []byte // the current line in UTF-8, if the data is not
	contents []byte // the fields of the current line, without quotes and escapes

	row        row.Row
	defaulted  []int
	valueBytes int // of the current row
	extraBytes int // reserved for values that are larger than their text
}

// field is a part of a row's bytes.
type field struct {
	from, to        int
	null, isDefault bool
}

// NewReader returns a reader of rows with the format's columns. It reads nothing yet.
func (f *Format) NewReader(from io.Reader, values codec.Codec, limits Limits) *Reader {
	copies := 4 // the window, the contents with room to grow, and their string
	if f.charset != nil {
		copies = 16 // also the decoded line, and a byte may become three
	}
	r := &Reader{format: f, columns: values.Columns(refusingDayFirst(f.columns)), row: make(row.Row, len(f.columns))}
	r.data = window{from: from, limits: limits, copies: copies}
	r.lines = newLineScanner(f, &r.data)
	return r
}

// Next returns the next row, or io.EOF once the source has ended too. The next call overwrites the slice, but its values stay valid.
// Other errors are an *Error, or come from the source or from Limits.Reserve. An error is final.
func (r *Reader) Next() (row.Row, error) {
	if r.err != nil {
		return nil, r.err
	}
	r.defaulted, r.valueBytes = r.defaulted[:0], 0
	if r.format.binary {
		r.err = r.readTuple()
	} else {
		r.err = r.readLine()
	}
	if r.err == nil {
		return r.row, nil
	}
	if own, ok := errors.AsType[*Error](r.err); ok {
		own.Line = r.line
	}
	return nil, r.err
}

// Line is Error.Line for the row that Next has returned.
func (r *Reader) Line() int64 { return r.line }

// Defaulted lists the columns of that row whose field was the text of the option DEFAULT. Their values are NULL.
func (r *Reader) Defaulted() []int { return r.defaulted }

// set stores a value. Its size counts, because a short text such as 1e4000 can stand for a large value.
func (r *Reader) set(column int, v row.Value) error {
	r.row[column] = v
	r.valueBytes += len(v.Text)
	beyond := r.valueBytes - len(r.data.buffer) - r.extraBytes
	switch {
	case beyond <= 0:
		return nil
	case r.valueBytes > r.data.limits.RowBytes:
		return r.data.tooLarge()
	}
	r.extraBytes += beyond
	return r.data.reserve(beyond)
}

// invalidValue takes an error of the codec.
func (r *Reader) invalidValue(column int, what string, cause error) *Error {
	reason := syntax.Errors(cause)[0]
	err := errorf(reason.Code, "%s is not valid for the type %s: %s", what, r.columns[column].TypeName(), reason.Message)
	err.Column = r.format.columns[column].Name
	return err
}
