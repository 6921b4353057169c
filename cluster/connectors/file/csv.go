package file

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// noDelimiter is a byte that never occurs in UTF-8.
const noDelimiter = "\xff"

// table is the dialect and shape of a CSV file. encoding/csv is not used, because it can neither continue after a broken quote
// nor detect a half-written row.
type table struct {
	delimiter string // one byte
	quote     string // one byte, or none
	escape    string // one byte, or none
	comment   string
	newline   byte
	lenient   bool // a badly quoted cell is text with quotes in it, as in most tab-separated files

	width  int  // the cells of a full row; 0: not known yet
	even   bool // no row at the top is shorter
	spaced bool // the header has a space after each delimiter, so cells have one too
	schema *data.Schema
}

// dialectOf returns a table with the configured quotes and comments.
func dialectOf(c connect.Config, newline byte) table {
	t := table{quote: c["csv.quote"], escape: c["csv.escape"], comment: c["csv.comment"], newline: newline}
	switch t.quote {
	case "":
		t.quote = `"`
	case "none":
		t.quote = ""
	}
	if t.escape == "none" || t.escape == t.quote {
		t.escape = ""
	}
	return t
}

func begins(text, sign string) bool { return sign != "" && strings.HasPrefix(text, sign) }

// next splits off a row, whose quoted cells may span lines. A quote counts only at the start of a cell.
func (t *table) next(text string, last bool) (row string, taken int) {
	if begins(text, t.comment) {
		return nextLine(text, t.newline, last)
	}
	for at := 0; ; at++ {
		if rest := strings.TrimLeft(text[at:], " "); begins(rest, t.quote) {
			end := t.closingQuote(rest)
			switch {
			case t.lenient && t.twoFullLines(text, last):
				return nextLine(text, t.newline, last)
			case end < 0:
				return "", 0
			case !t.endsCell(rest[end+1:]) && (t.newline == '\n' || t.lenient):
				return nextLine(text, t.newline, last) // that quote belongs to another row
			}
			at = len(text) - len(rest) + end + 1
		}
		switch at += t.unquotedEnd(text[at:], t.newline); {
		case at == len(text) && last:
			return strings.TrimSuffix(text, "\r"), at
		case at == len(text):
			return "", 0
		case text[at] == t.newline:
			return strings.TrimSuffix(text[:at], "\r"), at + 1
		}
	}
}

func (t *table) endsCell(after string) bool {
	after = strings.TrimLeft(after, " ")
	if t.newline == '\n' {
		after = strings.TrimLeft(after, " \r")
	}
	return after == "" || after[0] == t.delimiter[0] || after[0] == t.newline
}

// twoFullLines reports whether the next two lines each have all cells, so that a quote in the first does not join them.
func (t *table) twoFullLines(text string, last bool) bool {
	for range 2 {
		line, taken := nextLine(text, t.newline, last)
		if t.width < 2 || taken == 0 || strings.Count(line, t.delimiter) != t.width-1 {
			return false
		}
		text = text[taken:]
	}
	return true
}

// unquotedEnd is the index of the first delimiter or stop that is not escaped, or else the length of text.
func (t *table) unquotedEnd(text string, stop byte) int {
	if delimiter := t.delimiter[0]; t.escape == "" {
		at := 0
		for at < len(text) && text[at] != delimiter && text[at] != stop {
			at++
		}
		return at
	}
	for at := 0; at < len(text); at++ {
		switch text[at] {
		case t.delimiter[0], stop:
			return at
		case t.escape[0]:
			if at++; t.newline == '\n' && strings.HasPrefix(text[at:], "\r\n") {
				at++
			}
		}
	}
	return len(text)
}

// closingQuote is the index of the quote that ends the cell that text begins with; -1 if there is none.
func (t *table) closingQuote(text string) int {
	signs := t.quote + t.escape
	for at := 1; at < len(text); at += 2 {
		i := strings.IndexAny(text[at:], signs)
		if i < 0 {
			break
		}
		if at += i; text[at] == t.quote[0] && !begins(text[at+1:], t.quote) {
			return at
		}
	}
	return -1
}

// unescaped drops the escape before a special character. Before any other character it stays, as in a Windows path.
func (t *table) unescaped(cell string, quoted bool) string {
	if t.escape == "" || !strings.Contains(cell, t.escape) {
		if quoted && strings.Contains(cell, t.quote) {
			return strings.ReplaceAll(cell, t.quote+t.quote, t.quote)
		}
		return cell
	}
	special := t.escape + t.quote + t.delimiter + t.comment[:min(1, len(t.comment))] + "\r\n"
	text := make([]byte, 0, len(cell))
	for at := 0; at < len(cell); at++ {
		if at+1 < len(cell) && (cell[at] == t.escape[0] && strings.IndexByte(special, cell[at+1]) >= 0 || quoted && cell[at] == t.quote[0]) {
			at++
		}
		text = append(text, cell[at])
	}
	return string(text)
}

// withoutQuoted empties the quoted cells of text. Their line breaks need not be those between the rows.
func withoutQuoted(text, quote string) string {
	if quote == "" {
		return text
	}
	parts := strings.Split(text, quote)
	for i := 1; i < len(parts); i += 2 {
		parts[i] = ""
	}
	return strings.Join(parts, quote)
}

var errQuote = errors.New("a quote is not closed where its cell ends: write it twice in a quoted cell, or set csv.escape or csv.quote")

func (t *table) cells(row string) (cells []string, err error) {
	cells = make([]string, 0, t.width)
	for rest := row; ; rest = rest[1:] {
		trimmed, end := strings.TrimLeft(rest, " "), -1
		if begins(trimmed, t.quote) {
			if end = t.closingQuote(trimmed); end >= 0 {
				if after, _, _ := strings.Cut(trimmed[end+1:], t.delimiter); strings.TrimSpace(after) != "" {
					end = -1
				}
			}
			if end < 0 && !t.lenient {
				return nil, errQuote
			}
		}
		if end >= 0 {
			cells, rest = append(cells, t.unescaped(trimmed[1:end], true)), trimmed[end+1:]
		} else if t.spaced {
			rest = trimmed
		}
		n := strings.IndexByte(rest, t.delimiter[0])
		if n < 0 {
			n = len(rest)
		} else if t.escape != "" {
			n = t.unquotedEnd(rest, t.delimiter[0])
		}
		if end < 0 {
			cells = append(cells, t.unescaped(rest[:n], false))
		}
		if rest = rest[n:]; rest == "" {
			break
		}
	}
	if t.lenient && t.escape == "" && len(cells) < t.width && strings.Count(row, t.delimiter) == t.width-1 {
		return strings.Split(row, t.delimiter), nil // the quotes belong to two cells
	}
	return cells, nil
}

// short reports whether a row lacks cells that the rows at the top all have.
func (t *table) short(row string) bool {
	cells, err := t.cells(row)
	return t.even && err == nil && !begins(row, t.comment) && strings.TrimSpace(row) != "" && len(cells) < len(t.schema.Fields)
}

// The rows that make no record, and are counted.
var (
	errNoCells        = fmt.Errorf("%w: all its cells are empty", errEmpty)
	errRepeatedHeader = fmt.Errorf("%w: it repeats the header", errEmpty)
)

// value converts a row. Empty cells, and cells that a short row lacks, are null.
func (t *table) value(row string) (data.Value, error) {
	if begins(row, t.comment) {
		return data.Value{}, errEmpty
	}
	cells, err := t.cells(row)
	fields := t.schema.Fields
	switch {
	case err != nil:
		return data.Value{}, err
	case filled(cells) == 0:
		return data.Value{}, errNoCells
	case len(fields) > 1 && slices.EqualFunc(cells, fields, func(cell string, f data.Field) bool { return cell == f.Name }):
		return data.Value{}, errRepeatedHeader // as in concatenated files; a single word may well be a value
	case len(cells) > len(fields) && filled(cells[len(fields):]) > 0:
		return data.Value{}, fmt.Errorf("it has %d cells and the header %d: quote cells with %q in them, or set csv.delimiter",
			len(cells), len(fields), t.delimiter[0])
	case len(cells) == 1 && len(fields) > 1 && t.comment == "" && row[0] == '#':
		return data.Value{}, errors.New("it has one cell, which begins with #: if such rows are comments, set csv.comment=#")
	}
	o := make(data.Object, len(fields))
	for i, f := range fields {
		o[i].Name = f.Name
		if i < len(cells) && cells[i] != "" {
			o[i].Value = cells[i]
		}
	}
	return data.Value{Schema: t.schema, Tree: o}, nil
}
