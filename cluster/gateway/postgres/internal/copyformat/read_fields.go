package copyformat

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// readLine reads a row of the format text or csv.
func (r *Reader) readLine() error {
	if !r.started {
		r.started = true
		if err := r.readStart(); err != nil {
			return err
		}
	}
	line, err := r.nextLine()
	if err != nil {
		return err
	}
	if err := r.split(line); err != nil {
		return err
	}
	if len(r.fields) > len(r.columns) {
		return errorf(badCopyFileFormat, "the line has more fields than the %d columns: %.100q", len(r.columns), line).
			hint("%s", r.format.adviceForExtraFields())
	}
	contents := string(r.contents)
	for i := range r.columns {
		v, err := r.fieldValue(i, contents)
		if err != nil {
			err.Column, err.Hint = r.format.columns[i].Name, cmp.Or(err.Hint, r.advice(line, i, contents))
			return err
		}
		if err := r.set(i, v); err != nil {
			return err
		}
	}
	return nil
}

// readStart checks the kind of the file, and consumes its header.
func (r *Reader) readStart() error {
	r.line = 1
	if _, err := r.data.has(min(len(signature), r.data.limits.RowBytes)); err != nil {
		return err
	}
	if err := r.format.checkStart(r.data.unread); err != nil {
		return err
	}
	if !r.format.header {
		return nil
	}
	if bytes.HasPrefix(r.data.unread, []byte(byteOrderMark)) {
		r.data.take(len(byteOrderMark))
	}
	if r.format.matchHeader && len(r.data.unread) == 0 {
		return errorf(badCopyFileFormat, "the data is empty, but HEADER match needs a line with the names of the columns")
	}
	line, err := r.nextLine()
	if err != nil || !r.format.matchHeader {
		return err
	}
	return r.matchHeader(line)
}

func (r *Reader) matchHeader(line []byte) error {
	if err := r.split(line); err != nil {
		return err
	}
	const remedy = "list the columns after the table in the order of the file, or write HEADER true to skip the line"
	if len(r.fields) != len(r.columns) {
		return errorf(badCopyFileFormat, "the header does not have %d fields: %.100q", len(r.columns), line).
			hint("check the DELIMITER, and " + remedy)
	}
	for i, field := range r.fields {
		if name, want := r.contents[field.from:field.to], r.format.columns[i].Name; field.null || string(name) != want {
			return errorf(badCopyFileFormat, "field %d of the header is %.100q, but the column is %q", i+1, name, want).hint(remedy)
		}
	}
	return nil
}

// nextLine returns valid UTF-8.
func (r *Reader) nextLine() ([]byte, error) {
	r.line = r.lines.consumed + 1
	line, err := r.lines.next()
	if err != nil {
		return nil, err
	}
	if charset := r.format.charset; charset != nil {
		var err *Error
		if r.decoded, err = charset.appendDecoded(r.decoded[:0], line); err != nil {
			return nil, err
		}
		line = r.decoded
	}
	if err := checkText(line); err != nil {
		return nil, err
	}
	return line, nil
}

// split fills r.fields and r.contents. It keeps at most one field too many.
func (r *Reader) split(line []byte) (err *Error) {
	f := r.format
	r.fields, r.contents = r.fields[:0], r.contents[:0]
	for len(line) > 0 || len(r.columns) > 0 {
		from, length := len(r.contents), 0
		if f.csv {
			length, err = r.appendUnquoted(line)
		} else {
			length, err = r.appendUnescaped(line)
		}
		if err != nil {
			return err
		}
		written := line[:length]
		next := field{from, len(r.contents), string(written) == f.null, f.defaultMarker != nil && string(written) == *f.defaultMarker}
		if contents := r.contents[from:]; !f.csv && len(contents) != length && !next.null && !next.isDefault {
			if err := checkText(contents); err != nil { // an escape can stand for any byte
				return err.hint(`check the backslashes in %.100q: one that is data is written \\`, written)
			}
		}
		if len(r.fields) <= len(r.columns) {
			r.fields = append(r.fields, next)
		}
		if length == len(line) {
			break
		}
		line = line[length+1:]
	}
	return nil
}

// appendUnquoted appends the first field of a csv line to r.contents, and returns its length in the line. Quotes may begin and end
// anywhere in a field.
func (r *Reader) appendUnquoted(line []byte) (length int, err *Error) {
	f, contents, quoted := r.format, r.contents, false
	for ; length < len(line) && (quoted || line[length] != f.delimiter); length++ {
		switch b := line[length]; {
		case quoted && b == f.escape && length+1 < len(line) && (line[length+1] == f.quote || line[length+1] == f.escape):
			length++
			contents = append(contents, line[length])
		case b == f.quote:
			quoted = !quoted
		default:
			contents = append(contents, b)
		}
	}
	if r.contents = contents; quoted {
		return 0, errorf(badCopyFileFormat, "a quote is not closed: %.100q", line).
			hint("a value with %c stands in quotes, and has %c before each of its own", f.quote, f.escape)
	}
	return length, nil
}

// appendUnescaped is appendUnquoted for the format text.
func (r *Reader) appendUnescaped(line []byte) (length int, err *Error) {
	delimiter, contents := r.format.delimiter, r.contents
	if length = bytes.IndexByte(line, delimiter); length < 0 {
		length = len(line)
	}
	if escape := bytes.IndexByte(line[:length], '\\'); escape >= 0 {
		length = escape
	}
	contents = append(contents, line[:length]...) // most fields are complete with that
	for length < len(line) && line[length] != delimiter {
		b := line[length]
		if length++; b == '\\' {
			if length == len(line) {
				return 0, errorf(badCopyFileFormat, "the data ends with a backslash: %.100q", line).hint(`one that is data is written \\`)
			}
			var size int
			b, size = unescape(line[length:])
			length += size
		}
		contents = append(contents, b)
	}
	r.contents = contents
	return length, nil
}

// unescape reads what follows a backslash: up to three octal digits, x and up to two hexadecimal digits, or one character.
func unescape(text []byte) (b byte, size int) {
	if b, size = leadingNumber(text, 8, 3); size > 0 {
		return b, size
	}
	if b, size = leadingNumber(text[1:], 16, 2); size > 0 && text[0] == 'x' {
		return b, 1 + size
	}
	if i := strings.IndexByte(controlLetters, text[0]); i >= 0 {
		return '\b' + byte(i), 1
	}
	return text[0], 1
}

func leadingNumber(text []byte, base, maxDigits int) (n byte, digits int) {
	for ; digits < min(maxDigits, len(text)); digits++ {
		digit := strings.IndexByte("0123456789abcdefABCDEF", text[digits])
		if digit >= 16 {
			digit -= 6
		}
		if digit < 0 || digit >= base {
			break
		}
		n = n*byte(base) + byte(digit)
	}
	return n, digits
}

func (r *Reader) fieldValue(column int, contents string) (row.Value, *Error) {
	if column >= len(r.fields) {
		return row.Value{}, errorf(badCopyFileFormat, "the line has fields for only %d of the %d columns", len(r.fields), len(r.columns))
	}
	f, field := r.format, r.fields[column]
	text := contents[field.from:field.to]
	switch {
	case field.isDefault:
		r.defaulted = append(r.defaulted, column)
		return row.Value{}, nil
	case field.null && !f.forceNotNull[column], !field.null && f.forceNull[column] && text == f.null:
		return row.Value{}, nil
	}
	if err := checkDayOrder(&f.columns[column].Type, text); err != nil {
		return row.Value{}, err
	}
	v, err := r.columns[column].Parse(text)
	if err != nil {
		return v, r.invalidValue(column, fmt.Sprintf("%.100q", text), err)
	}
	return v, checkMisreading(&f.columns[column].Type, text)
}
