package file

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// table is the shape of a CSV file. encoding/csv can neither go on behind a broken quote nor tell a row that is half written.
type table struct {
	delimiter byte
	spaced    bool // the header has a space behind each delimiter, so cells have one too
	schema    *data.Schema
	doubt     error // which row the header is
}

// topRows are looked at for the header, which may stand below a title.
const topRows = 20

// tableOf finds delimiter and header, and tells how much of text they take. It is false while the header is not whole.
func tableOf(c connect.Config, text, newline string, last bool) (t table, skip int, ok bool) {
	delimiters := strings.Replace(c["csv.delimiter"], "tab", "\t", 1)
	if line, taken := nextLine(text, newline[0], last); len(line) == len("sep=;") && strings.HasPrefix(line, "sep=") {
		delimiters, skip = line[4:], taken
	}
	if delimiters == "" {
		delimiters = ",;\t|"
	}
	var top []topRow
	var best []int
	for _, d := range []byte(delimiters) {
		rows := table{delimiter: d}.top(text[skip:], newline[0], last)
		if fit := fitOf(rows); slices.Compare(fit, best) > 0 {
			best, t.delimiter, top = fit, d, rows
		}
	}
	if len(top) == 0 {
		return t, skip, false
	}
	names := c.List("csv.columns")
	if names == nil {
		at := c.Int("csv.header.row") - 1
		if at >= len(top) {
			return t, skip, false
		} else if at < 0 {
			at = headerOf(top)
			t.doubt = doubtOf(top, at)
		}
		header := top[at]
		names, skip = header.cells, skip+header.end
		t.spaced = len(names) > 1 && !slices.ContainsFunc(names[1:], func(name string) bool { return !strings.HasPrefix(name, " ") })
	}
	t.schema = schemaOf(names)
	return t, skip, true
}

type topRow struct {
	cells []string
	end   int
}

func (t table) top(text string, newline byte, last bool) (rows []topRow) {
	for end, broken := 0, 0; end < len(text) && len(rows)+broken < topRows; {
		row, taken := t.next(text[end:], newline, last)
		if taken == 0 {
			break
		}
		end += taken
		if cells, err := t.cells(row); err != nil {
			broken++ // or a wrong delimiter would make up for it with a later row
		} else if filled(cells) > 0 {
			rows = append(rows, topRow{cells, end})
		}
	}
	return rows
}

func usualWidth(rows []topRow) (width, count int) {
	counts := map[int]int{}
	for _, r := range rows {
		n := len(r.cells)
		if counts[n]++; counts[n] > count || counts[n] == count && n > width {
			width, count = n, counts[n]
		}
	}
	return max(width, 1), count
}

// fitOf tells how well a delimiter has cut rows; the first number counts most. That is how many rows in a run have it: a sign within
// cells, such as a decimal comma, may be more frequent than the delimiter, but the header lacks it.
func fitOf(rows []topRow) []int {
	width, count := usualWidth(rows)
	longest, run := 0, 0
	for _, r := range rows {
		if run++; len(r.cells) == 1 || width == 1 {
			run = 0
		}
		longest = max(longest, run)
	}
	return []int{longest, (width - 1) * count * count}
}

// headerOf passes titles: rows of one cell above a table that has more, and rows that are too short to name its columns.
func headerOf(rows []topRow) int {
	width, _ := usualWidth(rows)
	used := 0 // less than width where rows end in a delimiter
	for _, r := range rows {
		used = max(used, min(width, extent(r.cells)))
	}
	if width > 1 {
		for i, r := range rows {
			// The first column may lack a name, as an index does.
			if n := filled(r.cells); extent(r.cells) == used && n >= used-1 || n > 1 && len(r.cells) >= width {
				return i
			}
		}
	}
	return 0
}

// doubtOf is about a header with numbers below a shorter row, which may be the first row of data, and about one with gaps above a row
// of nothing but words, which may only name groups of columns.
func doubtOf(rows []topRow, at int) error {
	names := rows[at].cells[:extent(rows[at].cells)]
	if at > 0 && filled(rows[at-1].cells) > 1 && slices.ContainsFunc(names, isNumber) {
		return fmt.Errorf("its row %d has numbers, so the shorter row %d may be the header: say which in csv.header.row, or name the "+
			"columns in csv.columns, and reset the offsets", at+1, at)
	}
	if at+1 == len(rows) || filled(names[1:]) == len(names[1:]) || slices.ContainsFunc(rows[at+1].cells, func(cell string) bool {
		return isNumber(cell) || strings.TrimSpace(cell) == ""
	}) {
		return nil
	}
	return fmt.Errorf("its row %d has gaps, so row %d may be the header: say which in csv.header.row, and reset the offsets", at+1, at+2)
}

func isNumber(cell string) bool {
	_, ok := data.ParseDecimal(strings.TrimSpace(cell))
	return ok
}

// extent is how many cells there are up to the last that is filled.
func extent(cells []string) int {
	n := len(cells)
	for n > 0 && strings.TrimSpace(cells[n-1]) == "" {
		n--
	}
	return n
}

func filled(cells []string) (n int) {
	for _, cell := range cells {
		if strings.TrimSpace(cell) != "" {
			n++
		}
	}
	return n
}

// schemaOf drops empty columns at the end, and gives a name to others that have none or that of another.
func schemaOf(names []string) *data.Schema {
	names = names[:max(1, extent(names))]
	s, taken := &data.Schema{Type: data.TypeStruct, Name: "row"}, map[string]bool{"": true}
	for i, name := range names {
		if name = strings.Clone(strings.TrimSpace(name)); name == "" {
			name = "column_" + strconv.Itoa(i+1)
		}
		for taken[name] {
			name += "_" + strconv.Itoa(i+1)
		}
		taken[name] = true
		s.Fields = append(s.Fields, data.Field{Name: name, Schema: data.Text("").Schema})
	}
	return s
}

// next cuts off a row, whose quoted cells may span lines. A quote counts at the beginning of a cell only.
func (t table) next(text string, newline byte, last bool) (row string, taken int) {
	for at := 0; ; {
		if rest := strings.TrimLeft(text[at:], " "); strings.HasPrefix(rest, `"`) {
			end := closingQuote(rest)
			if end < 0 {
				return "", 0
			}
			if after := strings.TrimLeft(rest[end+1:], " \r"); after != "" && after[0] != t.delimiter && after[0] != '\n' && newline == '\n' {
				return nextLine(text, newline, last) // that quote is another row's
			}
			at = len(text) - len(rest) + end + 1
		}
		for at < len(text) && text[at] != t.delimiter && text[at] != newline {
			at++
		}
		switch {
		case at == len(text) && last:
			return strings.TrimSuffix(text, "\r"), at
		case at == len(text):
			return "", 0
		case text[at] == newline:
			return strings.TrimSuffix(text[:at], "\r"), at + 1
		}
		at++
	}
}

// closingQuote is the place of the quote that ends the cell that text begins with; -1 where there is none.
func closingQuote(text string) int {
	for at := 1; ; at += 2 {
		i := strings.IndexByte(text[at:], '"')
		if i < 0 {
			return -1
		}
		if at += i; !strings.HasPrefix(text[at:], `""`) {
			return at
		}
	}
}

// withoutQuoted empties the quoted cells of text. Their line breaks need not be those between the rows.
func withoutQuoted(text string) string {
	parts := strings.Split(text, `"`)
	for i := 1; i < len(parts); i += 2 {
		parts[i] = ""
	}
	return strings.Join(parts, `"`)
}

var errQuote = errors.New(`a quote is not closed where its cell ends: write "" for a quote inside of a quoted cell`)

func (t table) cells(row string) (cells []string, err error) {
	for more := true; more; {
		var cell, behind string
		if rest := strings.TrimLeft(row, " "); !strings.HasPrefix(rest, `"`) {
			if cell, row, more = strings.Cut(row, string(t.delimiter)); t.spaced {
				cell = strings.TrimLeft(cell, " ")
			}
		} else if end := closingQuote(rest); end < 0 {
			return nil, errQuote
		} else {
			cell = strings.ReplaceAll(rest[1:end], `""`, `"`)
			if behind, row, more = strings.Cut(rest[end+1:], string(t.delimiter)); strings.TrimSpace(behind) != "" {
				return nil, errQuote
			}
		}
		cells = append(cells, cell)
	}
	return cells, nil
}

// value has null for an empty cell, and for those that a short row lacks.
func (t table) value(row string) (data.Value, error) {
	cells, err := t.cells(row)
	fields := t.schema.Fields
	switch {
	case err != nil:
		return data.Value{}, err
	case filled(cells) == 0, slices.EqualFunc(cells, fields, func(cell string, f data.Field) bool { return cell == f.Name }):
		return data.Value{}, errEmpty // or the header again, where files were joined
	case len(cells) > len(fields) && filled(cells[len(fields):]) > 0:
		return data.Value{}, fmt.Errorf("it has %d cells and the header %d: quote cells with %q in them, or set csv.delimiter",
			len(cells), len(fields), t.delimiter)
	}
	o := make(data.Object, len(fields))
	for i, f := range fields {
		if o[i].Name = f.Name; i < len(cells) && cells[i] != "" {
			o[i].Value = cells[i]
		}
	}
	return data.Value{Schema: t.schema, Tree: o}, nil
}
