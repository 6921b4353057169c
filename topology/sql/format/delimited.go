package format

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// delimited is one line of CSV, as RFC 4180 has it. An empty field is NULL, and "" is empty text.
type delimited struct{}

var (
	errOpenQuote  = errors.New("its quote is not closed")
	errAfterQuote = errors.New("more follows its closing quote; a quote inside quotes is written twice")
	errLines      = errors.New("it has a line break outside quotes; a record holds one line")
	errSerial     = errors.New("the number may be days since 1970, or since 1900 as spreadsheets count; write 2024-01-31")
)

func (delimited) delimiter(s Spec) (string, error) {
	for _, c := range s.Columns {
		if c.Type.Nested() {
			return "", fmt.Errorf("the format DELIMITED cannot carry the %s %s; use JSON, or select its parts", c.Type.Kind, c.Name)
		}
	}
	d := cmp.Or(s.Delimiter, ',')
	if d == '"' || d == '\r' || d == '\n' || !utf8.ValidRune(d) {
		return "", fmt.Errorf("%q cannot be a delimiter; use a comma, a semicolon or a tab", d)
	}
	return string(d), nil
}

func (d delimited) Reader(s Spec, slots []int) (Reader, error) {
	delimiter, err := d.delimiter(s)
	if err != nil {
		return nil, err
	}
	return func(b []byte, dst row.Row) error {
		text, err := textOf(b)
		if err != nil {
			return err
		}
		l := line{rest: strings.TrimRight(text, "\r\n"), delimiter: delimiter}
		var misread error // reported last: with too few or too many fields it would mislead
		n, filled := 0, 0
		for ; !l.done; n++ {
			field, quoted, err := l.next()
			switch {
			case err != nil && n < len(s.Columns):
				return Misfit(s.Columns[n].Name, s.Columns[n].Type, fmt.Errorf("%w%s", err, otherDelimiter(text, delimiter)))
			case err != nil:
				return fmt.Errorf("field %d: %w", n+1, err)
			case field == "" && !quoted:
				continue
			}
			if filled = n + 1; n < len(s.Columns) && slots[n] >= 0 && misread == nil {
				if dst[slots[n]], err = fromField(&s.Columns[n].Type, field); err != nil {
					misread = Misfit(s.Columns[n].Name, s.Columns[n].Type, err)
				}
			}
		}
		if n < len(s.Columns) || filled > len(s.Columns) { // spreadsheets leave empty fields at the end
			return fmt.Errorf("%d columns want as many fields, and it has %d%s", len(s.Columns), n, otherDelimiter(text, delimiter))
		}
		return misread
	}, nil
}

func fromField(t *row.Type, field string) (row.Value, error) {
	v, err := fromText(t, field)
	if t.Kind == row.Date && maybeSerial(v.Int()) && strings.TrimSpace(field) == strconv.FormatInt(v.Int(), 10) {
		return row.Value{}, errSerial
	}
	return v, err
}

// maybeSerial recognizes a spreadsheet's serial dates for the years 2000 to 2099, which as days since 1970 would start in 2070.
func maybeSerial(days int64) bool { return 36526 <= days && days <= 73050 }

func otherDelimiter(text, own string) string {
	for _, d := range []string{";", "\t", "|", ","} {
		if strings.Count(text, d) > strings.Count(text, own) {
			return fmt.Sprintf("; try VALUE_DELIMITER = '%s'", strings.Replace(d, "\t", "TAB", 1))
		}
	}
	return ""
}

// line splits fields off rest.
type line struct {
	rest, delimiter string
	done            bool
}

func (l *line) next() (field string, quoted bool, err error) {
	inner, quoted := strings.CutPrefix(l.pastBlanks(l.rest), `"`)
	if !quoted {
		var more bool
		field, l.rest, more = strings.Cut(l.rest, l.delimiter)
		l.done = !more
		if strings.ContainsAny(field, "\r\n") {
			return "", false, errLines
		}
		return field, false, nil
	}
	end := 0
	for {
		i := strings.IndexByte(inner[end:], '"')
		if i < 0 {
			return "", true, errOpenQuote
		}
		if end += i; !strings.HasPrefix(inner[end+1:], `"`) {
			break
		}
		end += 2
	}
	rest, more := strings.CutPrefix(l.pastBlanks(inner[end+1:]), l.delimiter)
	l.rest, l.done = rest, !more
	switch {
	case more || rest == "":
		return strings.ReplaceAll(inner[:end], `""`, `"`), true, nil
	case rest[0] == '\r' || rest[0] == '\n':
		return "", true, errLines
	}
	return "", true, errAfterQuote
}

// pastBlanks allows spaces around quotes.
func (l *line) pastBlanks(s string) string {
	if l.delimiter == " " {
		return s
	}
	return strings.TrimLeft(s, " ")
}

func (d delimited) Writer(s Spec) (Writer, error) {
	delimiter, err := d.delimiter(s)
	if err != nil {
		return nil, err
	}
	special := delimiter + "\"\r\n\ufeff\x00"
	return func(dst []byte, r row.Row) ([]byte, error) {
		for i, c := range s.Columns {
			if i > 0 {
				dst = append(dst, delimiter...)
			}
			if !r[i].Set {
				continue
			}
			from := len(dst)
			dst = appendField(dst, c.Type, s.Canonical(i, r[i]))
			if len(dst) == from || bytes.ContainsAny(dst[from:], special) {
				field := strings.ReplaceAll(string(dst[from:]), `"`, `""`)
				dst = append(append(append(dst[:from], '"'), field...), '"')
			}
		}
		return dst, nil
	}, nil
}

// appendField writes dates and times as numbers, as ksqlDB does, except those that a reader would misinterpret.
func appendField(dst []byte, t row.Type, v row.Value) []byte {
	switch n := v.Int(); {
	case t.Kind == row.Varchar:
		return append(dst, strings.ToValidUTF8(v.Text, "\ufffd")...)
	case t.Kind == row.Timestamp && (19e6 <= n && n < 21e6 || 19e12 <= n && n < 21e12), t.Kind == row.Date && maybeSerial(n):
		v = row.FromInt(n)
	case t.Kind == row.Timestamp || t.Kind == row.Date || t.Kind == row.Time:
		return strconv.AppendInt(dst, n, 10)
	}
	return row.AppendText(dst, t, v)
}
