package copyformat

// Files that people have saved fail for a few common causes, which this file recognizes.

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

const byteOrderMark = "\xef\xbb\xbf"

// separatorLine is how a file tells Excel its delimiter.
var separatorLine = regexp.MustCompile(`^"?sep=(.)"?[\r\n]`)

// checkStart refuses what is no text, and a start that PostgreSQL would load as a part of the rows.
func (f *Format) checkStart(start []byte) *Error {
	begins := func(prefix string) bool { return bytes.HasPrefix(start, []byte(prefix)) }
	switch {
	case begins("\xff\xfe"), begins("\xfe\xff"):
		return errorf(characterNotInRepertoire, "the data is UTF-16").hint("save it as UTF-8, or convert it with iconv -f UTF-16 -t UTF-8")
	case begins("\x1f\x8b"):
		return errorf(characterNotInRepertoire, "the data is compressed with gzip").hint(`in psql, write \copy … FROM PROGRAM 'gzip -dc FILE'`)
	case begins("PK\x03\x04"):
		return errorf(characterNotInRepertoire, "the data is a ZIP archive or a workbook").hint("unpack it, or save the sheet as CSV")
	case begins(signature):
		return errorf(characterNotInRepertoire, "the data has the format binary").hint("write FORMAT binary")
	case begins(byteOrderMark) && f.charset != nil:
		return errorf(characterNotInRepertoire, "the data begins with the byte order mark of UTF-8, so it is not %s", f.charset.name).
			hint("leave ENCODING out")
	case begins(byteOrderMark) && !f.header:
		return errorf(badCopyFileFormat, "the data begins with a byte order mark, which would become a part of the first value").
			hint("write HEADER if the first line has the names of the columns; otherwise save the file as UTF-8 without BOM")
	}
	if m := separatorLine.FindSubmatch(bytes.TrimPrefix(start, []byte(byteOrderMark))); m != nil && f.csv {
		return errorf(badCopyFileFormat, "the line sep=%s is an instruction for Excel, and neither a header nor a row", m[1]).
			hint("remove it, and write DELIMITER %s", literal(m[1][0]))
	}
	return nil
}

func literal(delimiter byte) string {
	if delimiter == '\t' {
		return `E'\t'`
	}
	return fmt.Sprintf("'%c'", delimiter)
}

func (f *Format) adviceForExtraFields() string {
	if f.csv {
		return "remove the extra fields, or put quotes around a value that contains the delimiter"
	}
	return "remove the extra fields, or put a backslash before a delimiter within a value"
}

// advice returns the hint for a field that is missing or invalid, or "".
func (r *Reader) advice(line []byte, column int, contents string) string {
	if len(bytes.Trim(line, " ")) == 0 {
		return "the line is empty: remove it"
	}
	if len(r.fields) < len(r.columns) {
		return r.format.adviceForMissingFields(line)
	}
	c, field := r.format.columns[column], r.fields[column]
	switch text := contents[field.from:field.to]; {
	case r.line == 1 && strings.EqualFold(strings.TrimSpace(text), c.Name):
		return "write HEADER to skip a line with the names of the columns"
	case r.line > 1 && strings.EqualFold(strings.TrimSpace(text), c.Name):
		return "the line looks like a header, which only the first line can be: remove titles above it and repeated headers"
	case text == "" && r.format.csv && r.format.null == "":
		return fmt.Sprintf("to read it as NULL, write FORCE_NULL (%s)", c.Name)
	case text != "" && strings.TrimSpace(text) == "":
		return "the field has only spaces: remove them"
	case usualNulls[strings.ToUpper(text)]:
		return fmt.Sprintf("to read it as NULL, write NULL '%s'", text)
	case isNumber(c.Type) && strings.ContainsAny(text, ",' \u00a0\u202f$€£%"):
		return "write a number with a decimal point, and without a unit or separators of thousands"
	case r.line == 2 && r.format.header && !r.format.matchHeader:
		return "HEADER only skips a line: if the file has its columns in another order, list them after the table"
	}
	return ""
}

var usualNulls = map[string]bool{"": true, "NULL": true, `\N`: true, "NA": true, "N/A": true, "#N/A": true, "NONE": true, "-": true}

func isNumber(t row.Type) bool {
	return t.Kind == row.Int || t.Kind == row.BigInt || t.Kind == row.Double || t.Kind == row.Decimal || t.Kind == row.Numeric
}

func (f *Format) adviceForMissingFields(line []byte) string {
	for _, other := range []byte("\t;|,") {
		switch {
		case other == f.delimiter || bytes.Count(line, []byte{other}) < len(f.columns)-1:
		case f.csv:
			return fmt.Sprintf("the file seems to need DELIMITER %s", literal(other))
		default:
			return fmt.Sprintf("the file seems to need FORMAT csv, DELIMITER %s", literal(other))
		}
	}
	return fmt.Sprintf("the line is %.100q: check the DELIMITER, or list the file's columns after the table", line)
}
