package file

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// topRows is the number of rows that are searched for the header, which may be below a title.
const topRows = 20

// top is the first rows of a file, without empty rows and comments.
type top struct {
	rows   []topRow
	broken int // rows that cannot be split into cells
	end    int
}

type topRow struct {
	cells       []string
	end         int
	afterEmpty  bool // an empty row is directly above
	afterBroken bool // a broken row is anywhere above
}

// heading is what was detected from the top of a CSV file.
type heading struct {
	table table
	skip  int // the bytes of text up to the first row of data
	doubt *doubt
	ample bool // more rows would not change it
}

// headingOf detects the delimiter and the header. It returns false while the header is incomplete.
func headingOf(c connect.Config, text string, newline byte, last bool) (h heading, ok bool) {
	delimiters := strings.NewReplacer("tab", "\t", "none", noDelimiter).Replace(c["csv.delimiter"])
	if line, taken := nextLine(text, newline, last); len(line) == len("sep=;") && strings.HasPrefix(line, "sep=") {
		delimiters, h.skip = line[4:], taken
	}
	if delimiters == "" {
		delimiters = ",;\t|"
	}
	text = text[h.skip:]
	var (
		found top
		best  []int
	)
	for i := range len(delimiters) {
		t := dialectOf(c, newline)
		t.delimiter = delimiters[i : i+1]
		if t.delimiter == "\t" && c["csv.quote"] == "" {
			t.chooseQuoting(text, last)
		}
		first := t.top(text, last)
		if fit := fitOf(first.rows); slices.Compare(fit, best) > 0 {
			best, h.table, found = fit, t, first
		}
	}
	rows, names, at := found.rows, c.List("csv.columns"), c.Int("csv.header.row")-1
	all := found.end == len(text) && found.broken == 0
	switch {
	case len(rows) == 0 && all:
		h.skip, h.table.schema = h.skip+len(text), schemaOf([]string{""})
		return h, true
	case at >= len(rows), len(rows) == 0 && names == nil:
		return h, false
	case at < 0 && names == nil:
		at = headerOf(rows)
		h.doubt = headerDoubt(rows, at)
	}
	h.ample = len(rows)+found.broken >= topRows
	if at >= 0 {
		header := rows[at]
		if rows = rows[at+1:]; len(rows) == 0 && all {
			header.end = found.end
		}
		h.skip, h.table.spaced = h.skip+header.end, spaced(header.cells)
		if names == nil {
			names = header.cells
		}
	}
	h.table.schema = schemaOf(names)
	h.table.width = len(h.table.schema.Fields)
	h.table.even = !slices.ContainsFunc(rows, func(r topRow) bool { return len(r.cells) < h.table.width && text[r.end-1] == newline })
	return h, true
}

func spaced(cells []string) bool {
	return len(cells) > 1 && !slices.ContainsFunc(cells[1:], func(cell string) bool { return !strings.HasPrefix(cell, " ") })
}

// chooseQuoting is for tab-separated files. Spreadsheets quote their cells, and most other programs do not. A cell that needs its
// quotes shows the first case, and a cell that its quotes do not enclose shows the second.
func (t *table) chooseQuoting(text string, last bool) {
	t.lenient = true
	probe, needed, stray := *t, false, false
	for text != "" {
		row, taken := probe.next(text, last)
		if taken == 0 {
			break
		}
		if text = text[taken:]; begins(row, t.comment) {
			continue
		}
		cells, _ := probe.cells(row) // a lenient table has no error
		parts := strings.Split(row, t.delimiter)
		needed = needed || len(parts) != len(cells) || strings.IndexByte(row, t.newline) >= 0
		for i := 0; i < len(parts) && !needed; i++ {
			if part := strings.TrimSpace(parts[i]); begins(part, t.quote) {
				enclosed := t.closingQuote(part) == len(part)-1
				needed = enclosed && (probe.width == 0 || strings.Contains(cells[i], t.quote))
				stray = stray || !enclosed
			}
		}
		probe.width = max(probe.width, len(cells))
	}
	t.lenient = !needed && !stray
	if !needed && stray {
		t.quote = ""
	}
}

func (t table) top(text string, last bool) (found top) {
	for empty := false; found.end < len(text) && len(found.rows)+found.broken < topRows; {
		row, taken := t.next(text[found.end:], last)
		if taken == 0 {
			break
		}
		found.end += taken
		if begins(row, t.comment) {
			continue
		}
		cells, err := t.cells(row)
		if err != nil {
			found.broken++ // or a wrong delimiter would make up for it with a later row
		} else if filled(cells) > 0 {
			found.rows = append(found.rows, topRow{cells: cells, end: found.end, afterEmpty: empty, afterBroken: found.broken > 0})
			t.width = max(t.width, len(cells))
		}
		empty = err == nil && filled(cells) == 0
	}
	return found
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

// fitOf scores how well a delimiter splits rows; the first number is the most significant. It counts the consecutive rows that
// have the delimiter. A character within cells, such as a decimal comma, may be more frequent than the delimiter, but the header
// lacks it.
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

// headerOf skips titles: rows of one cell above a wider table, and rows that are too short to name its columns.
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

// schemaOf drops trailing empty columns, and generates names for other columns whose name is missing or repeated.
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
