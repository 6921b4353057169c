package copyformat

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	signature     = "PGCOPY\n\xff\r\n\x00"
	binaryHeader  = signature + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" // no flags, and no extension
	binaryTrailer = "\xff\xff"
	endMarker     = `\.`
)

// Writer encodes the rows of one COPY TO. What each call appends is one message, unless it is nothing. Clients rely on that: they
// expect the header of the format binary in the message of the first row.
type Writer struct {
	format  *Format
	values  codec.Codec
	columns []codec.Column
	special [256]bool // the bytes that need a backslash, or quotes around their field
	text    []byte    // a field before it is escaped
	rows    int64
}

// NewWriter returns a writer of rows with the format's columns.
func (f *Format) NewWriter(values codec.Codec) *Writer {
	w := &Writer{format: f, values: values, columns: values.Columns(f.columns)}
	special := "\\\b\t\n\v\f\r"
	if f.csv {
		special = string([]byte{f.quote, '\r', '\n'})
	}
	for _, b := range append([]byte(special), f.delimiter) {
		w.special[b] = true
	}
	return w
}

// AppendHeader appends the line with the names of the columns, if the format has one. The error is an *Error.
func (w *Writer) AppendHeader(dst []byte) ([]byte, error) {
	if !w.format.header {
		return dst, nil
	}
	start := len(dst)
	for i, column := range w.format.columns {
		if i > 0 {
			dst = append(dst, w.format.delimiter)
		}
		dst = w.escapeFrom(append(dst, column.Name...), len(dst), false)
	}
	return w.endLine(dst, start)
}

// AppendRow appends a row, or nothing if it fails. The error is an *Error.
func (w *Writer) AppendRow(dst []byte, r row.Row) ([]byte, error) {
	f, start := w.format, len(dst)
	if w.rows++; f.binary {
		return w.appendBinary(dst, r), nil
	}
	for i := range f.columns {
		if i > 0 {
			dst = append(dst, f.delimiter)
		}
		if r[i].Set {
			dst = w.escapeFrom(w.values.AppendText(dst, f.columns[i].Type, r[i]), len(dst), f.forceQuote[i])
		} else {
			dst = append(dst, f.null...)
		}
	}
	return w.endLine(dst, start)
}

// AppendEnd appends what follows the last row.
func (w *Writer) AppendEnd(dst []byte) []byte {
	if !w.format.binary {
		return dst
	}
	if w.rows == 0 {
		dst = append(dst, binaryHeader...)
	}
	return append(dst, binaryTrailer...)
}

func (w *Writer) appendBinary(dst []byte, r row.Row) []byte {
	if w.rows == 1 {
		dst = append(dst, binaryHeader...)
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(w.columns)))
	for i := range w.columns {
		dst = w.columns[i].AppendBinary(dst, r[i])
	}
	return dst
}

func (w *Writer) endLine(dst []byte, start int) ([]byte, error) {
	if w.format.charset != nil {
		length, err := w.format.charset.encode(dst[start:])
		if dst = dst[:start+length]; err != nil {
			err.Line = w.rows
			return dst, err
		}
	}
	return append(dst, '\n'), nil
}

// escapeFrom makes a field of the text in dst[start:]. Most need no change.
func (w *Writer) escapeFrom(dst []byte, start int, forceQuote bool) []byte {
	f, text := w.format, dst[start:]
	ambiguous := f.csv && (forceQuote || string(text) == f.null || len(f.columns) == 1 && string(text) == endMarker)
	if !ambiguous && indexOf(text, &w.special) == len(text) {
		return dst
	}
	w.text = append(w.text[:0], text...)
	if f.csv {
		return f.appendQuoted(dst[:start], w.text)
	}
	return f.appendEscaped(dst[:start], w.text)
}

// indexOf returns the position of the first byte that is in the set, or else the length of text.
func indexOf(text []byte, set *[256]bool) int {
	for i, b := range text {
		if set[b] {
			return i
		}
	}
	return len(text)
}

// controlLetters follow a backslash for the bytes from \b to \r.
const controlLetters = "btnvfr"

func (f *Format) appendEscaped(dst, text []byte) []byte {
	for _, b := range text {
		switch {
		case b >= '\b' && b <= '\r':
			dst = append(dst, '\\', controlLetters[b-'\b'])
		case b == '\\', b == f.delimiter:
			dst = append(dst, '\\', b)
		default:
			dst = append(dst, b)
		}
	}
	return dst
}

func (f *Format) appendQuoted(dst, text []byte) []byte {
	dst = append(dst, f.quote)
	for _, b := range text {
		if b == f.quote || b == f.escape {
			dst = append(dst, f.escape)
		}
		dst = append(dst, b)
	}
	return append(dst, f.quote)
}
