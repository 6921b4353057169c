package copyformat

// The format binary is a header, rows and a trailer. All numbers are big-endian:
//
//	header   the signature, 32 bits of flags, and an extension with its length in 32 bits
//	row      the number of fields in 16 bits, and for each its length in 32 bits (-1: NULL) and its bytes
//	trailer  -1 in 16 bits; some clients leave it out

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// need is window.has for bytes that must follow.
func (r *Reader) need(n int) error {
	ok, err := r.data.has(n)
	if !ok && err == nil {
		return errorf(badCopyFileFormat, "the data ends too early").hint("check that the file is complete")
	}
	return err
}

func (r *Reader) int32At(at int) int { return int(int32(binary.BigEndian.Uint32(r.data.unread[at:]))) }

func (r *Reader) readBinaryHeader() error {
	if _, err := r.data.has(len(signature)); err != nil {
		return err
	}
	if !bytes.HasPrefix(r.data.unread, []byte(signature)) {
		return errorf(badCopyFileFormat, "the data does not begin with the signature of the format binary").
			hint("for a file of text, write FORMAT csv or FORMAT text")
	}
	if err := r.need(len(binaryHeader)); err != nil {
		return err
	}
	flags, extension := r.int32At(len(signature)), r.int32At(len(signature)+4)
	if flags>>16 != 0 || extension < 0 { // the lower flags may be ignored
		return errorf(badCopyFileFormat, "the header has unknown flags, or a negative length").hint("write the file again, without OIDs")
	}
	for r.data.take(len(binaryHeader)); extension > 0; {
		if err := r.need(1); err != nil {
			return err
		}
		extension -= len(r.data.take(min(extension, len(r.data.unread))))
	}
	return nil
}

// readTuple reads a row of the format binary.
func (r *Reader) readTuple() error {
	if !r.started {
		r.started = true
		if err := r.readBinaryHeader(); err != nil {
			return err
		}
	}
	r.line++
	if err := r.readFieldCount(); err != nil {
		return err
	}
	size, incomplete := r.findFields() // as in PostgreSQL, an invalid value before the fault is reported first
	tuple := r.data.take(size)
	shared := string(tuple)
	for i, field := range r.fields {
		var v row.Value
		if !field.null {
			var err *Error
			if v, err = r.binaryValue(i, tuple[field.from:field.to], shared[field.from:field.to]); err != nil {
				err.Column = r.format.columns[i].Name
				return err
			}
		}
		if err := r.set(i, v); err != nil {
			return err
		}
	}
	return incomplete
}

func (r *Reader) readFieldCount() error {
	switch _, err := r.data.has(2); {
	case err != nil:
		return err
	case len(r.data.unread) == 0:
		return io.EOF
	case len(r.data.unread) == 1:
		return errorf(badCopyFileFormat, "a single byte follows the last row").hint("check that the file is complete")
	}
	count := int(int16(binary.BigEndian.Uint16(r.data.take(2))))
	if count == len(r.columns) {
		return nil
	}
	if count != -1 {
		return errorf(badCopyFileFormat, "the row has %d fields for %d columns", count, len(r.columns)).
			hint("list the file's columns after the table")
	}
	if more, err := r.data.has(1); err != nil {
		return err
	} else if more {
		return errorf(badCopyFileFormat, "more data follows the trailer").hint("copy each file by itself")
	}
	return io.EOF
}

// findFields fills r.fields with the complete fields of a row, and returns their size.
func (r *Reader) findFields() (size int, err error) {
	r.fields = r.fields[:0]
	for range r.columns {
		if err := r.need(size + 4); err != nil {
			return size, err
		}
		length := r.int32At(size)
		next := field{from: size + 4, to: size + 4 + max(length, 0), null: length == -1}
		if length < -1 {
			return size, errorf(badCopyFileFormat, "a field has the length %d", length)
		}
		if length > r.data.limits.RowBytes {
			return size, r.data.tooLarge()
		}
		if err := r.need(next.to); err != nil {
			return size, err
		}
		r.fields, size = append(r.fields, next), next.to
	}
	return size, nil
}

// binaryValue takes a field both as bytes and as a string, to which the value may refer.
func (r *Reader) binaryValue(column int, b []byte, shared string) (v row.Value, _ *Error) {
	c := &r.columns[column]
	var cause error
	if c.IsText() {
		if err := checkText(b); err != nil {
			return v, err.hint("in the format binary, text is always UTF-8")
		}
		v, cause = c.Parse(shared)
	} else {
		v, cause = c.DecodeBinary(b)
	}
	if cause == nil {
		return v, nil
	}
	err := r.invalidValue(column, fmt.Sprintf("the field of %d bytes", len(b)), cause)
	if len(b) < c.Size() {
		err.Code = protocolViolation
	}
	return v, err.hint("the format binary needs exactly the type of the column: cast the values where they are written, or use csv")
}
