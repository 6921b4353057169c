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

// headBytes are what the layout of a file is told from.
const headBytes = 64 << 10

// errEmpty is about a row that makes no record.
var errEmpty = errors.New("the row is empty")

// layout is how a file is written.
type layout struct {
	format   string
	encoding encoding
	newline  string
	start    int64 // of the first row
	refusal  error // why nothing of it is read

	spread bool // JSON whose values do not have a line each
	table  table
}

var packed = map[string]string{
	"\x1f\x8b": "gzip", "PK\x03\x04": "a zip archive or a spreadsheet", "\x28\xb5\x2f\xfd": "zstd", "\xd0\xcf\x11\xe0": "a spreadsheet",
	"PAR1\x15": "Parquet", "Obj\x01": "Avro",
}

// layoutOf is nil while the head does not tell yet. last: it is all of the file. full: no more will be looked at.
func layoutOf(c connect.Config, head []byte, last, full bool) *layout {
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
	if l.format == "csv" && endsInReturns(withoutQuoted(text)) || endsInReturns(text) {
		l.newline = "\r"
	} else if !strings.Contains(text, "\n") && !last && !full {
		return nil
	}
	skip, told := 0, true
	switch l.format {
	case "json":
		l.spread, skip = jsonLayout(text, l.newline)
	case "csv":
		l.table, skip, told = tableOf(c, text, l.newline, last)
		l.refusal = l.table.doubt
	}
	if !told && !full {
		return nil
	}
	if !told {
		l.refusal = fmt.Errorf("its first %d bytes have no header: name the columns in csv.columns", headBytes)
	}
	l.start = int64(mark) + l.encoding.width(text[:skip])
	return l
}

// endsInReturns reports whether lines end as on the old Macintosh. One return at the end may be half of a CRLF.
func endsInReturns(text string) bool {
	return !strings.Contains(text, "\n") && strings.Contains(strings.TrimSuffix(text, "\r"), "\r")
}

// next cuts the first row off text, and tells how much that takes; 0 where it is not whole. A row of several lines that cannot end,
// since text is the last or the reader is stuck, costs its first line only.
func (l *layout) next(text string, last, stuck bool) (row string, taken int) {
	switch {
	case l.spread:
		row, taken = nextJSON(text)
	case l.format == "csv":
		row, taken = l.table.next(text, l.newline[0], last)
	default:
		return nextLine(text, l.newline[0], last)
	}
	if taken == 0 && (last || stuck) {
		return nextLine(text, l.newline[0], last)
	}
	return row, taken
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
		return l.table.value(strings.TrimPrefix(row, "\ufeff")) // where files with marks were joined
	}
	tree, err := data.ParseJSON([]byte(row))
	return data.Value{Tree: tree}, err
}
