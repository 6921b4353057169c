package file

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/bom"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// headBytes is the size of the prefix from which a file's layout is detected.
const headBytes = 64 << 10

// errEmpty is about a row that makes no record.
var errEmpty = errors.New("the row is empty")

// layout is the detected format of a file.
type layout struct {
	format   string
	encoding encoding
	newline  string
	start    int64 // of the first row
	refusal  error // why nothing of it is read
	doubt    *doubt

	spread bool // JSON whose values do not have a line each
	table  table
}

var packed = map[string]string{
	"\x1f\x8b": "gzip", "PK\x03\x04": "a zip archive or a spreadsheet", "\x28\xb5\x2f\xfd": "zstd", "\xd0\xcf\x11\xe0": "a spreadsheet",
	"PAR1\x15": "Parquet", "Obj\x01": "Avro",
}

// ending is what is known about the end of some bytes of a file. The zero value says that more may follow at once.
type ending struct {
	quiet  bool // the file has not changed for some seconds
	closed bool // nor for last.line.after.ms, so a row needs no line end
	final  bool // nothing will be added, or it will not be read
}

// layoutOf returns nil while the head is inconclusive. full means that no more bytes will be examined.
func layoutOf(c connect.Config, head []byte, end ending, full bool) *layout {
	l := &layout{format: c["format"], newline: "\n"}
	for magic, what := range packed {
		if bytes.HasPrefix(head, []byte(magic)) {
			l.refusal = fmt.Errorf("the file is %s: unpack it, or save it as text in UTF-8", what)
			return l
		}
	}
	if m, _ := bom.Of(head); m.Name == bom.UTF32 {
		l.refusal = errors.New("the file is UTF-32: save it as text in UTF-8")
		return l
	}
	var mark int
	l.encoding, mark = encodingOf(c["encoding"], head)
	text := l.encoding.decode(head[mark:])
	if l.format == "csv" && endsInReturns(withoutQuoted(text, dialectOf(c, 0).quote)) || endsInReturns(text) {
		l.newline = "\r"
	} else if !strings.Contains(text, "\n") && !end.closed && !full {
		return nil
	}
	skip := 0
	switch l.format {
	case "json":
		l.spread, skip = jsonLayout(text, l.newline)
	case "csv":
		h, told := headingOf(c, text, l.newline[0], end.closed)
		switch {
		case !told && !full && !end.final, h.doubt != nil && !h.ample && !full && !end.quiet: // more rows may decide it
			return nil
		case !told, full && h.table.width == 0:
			l.refusal = fmt.Errorf("its first %d bytes have no header: %s", len(head), noHeaderRemedy)
		case h.doubt != nil:
			l.refusal = errors.New(h.doubt.why)
		}
		l.table, l.doubt, skip = h.table, h.doubt, h.skip
	}
	l.start = int64(mark) + l.encoding.width(text[:skip])
	return l
}

const noHeaderRemedy = "name the columns in csv.columns, or check csv.header.row, csv.quote and the quotes of its first row"

// endsInReturns reports whether lines end in a carriage return alone, as on classic Mac OS. One at the end may be half of a CRLF.
func endsInReturns(text string) bool {
	return !strings.Contains(text, "\n") && strings.Contains(strings.TrimSuffix(text, "\r"), "\r")
}

// next splits the first row off text and returns its length, or 0 if it is incomplete. last means that a row needs no line
// ending.
func (l *layout) next(text string, last bool) (row string, taken int) {
	switch {
	case l.spread:
		return nextJSON(text)
	case l.format == "csv":
		return l.table.next(text, last)
	}
	return nextLine(text, l.newline[0], last)
}

// unfinished returns the evidence that a file's last row, as next has split it, is incomplete, or nil if there is none.
func (l *layout) unfinished(row string, taken int) error {
	switch {
	case l.format == "csv" && taken == 0:
		return errors.New("a quote is not closed: if the file is complete, close it, or set csv.quote or csv.escape")
	case l.format == "csv" && l.table.short(row):
		return errors.New("it has neither all cells nor a line end: if the file is complete, add the line end")
	case l.format != "json":
		return nil
	}
	if _, whole := nextJSON(strings.TrimLeft(row, spaces) + " "); taken == 0 || whole == 0 {
		return errors.New("its JSON value does not end: if the file is complete, correct the value")
	}
	return nil
}

func nextLine(text string, newline byte, last bool) (row string, taken int) {
	if i := strings.IndexByte(text, newline); i >= 0 {
		return strings.TrimSuffix(text[:i], "\r"), i + 1
	} else if last {
		return strings.TrimSuffix(text, "\r"), len(text)
	}
	return "", 0
}

func (l *layout) value(row string) (data.Value, error) {
	switch {
	case !utf8.ValidString(row):
		return data.Value{}, errors.New("it is not UTF-8: name the encoding of the file in the setting encoding, such as windows-1252")
	case l.format == "lines":
		return data.Text(row), nil
	case strings.TrimSpace(row) == "":
		return data.Value{}, errEmpty
	case l.format == "csv":
		return l.table.value(strings.TrimPrefix(row, "\ufeff")) // concatenated files may have byte order marks within
	}
	tree, err := data.ParseJSON([]byte(row))
	return data.Value{Tree: tree}, err
}
