package cli

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app/rows"
	"github.com/millstream-io/millstream/proto/fault"
)

func joined(names []string) string { return strings.Join(names, ", ") }

// parseKey encodes a key of the command line as a store with that format does.
func parseKey(format, text string) ([]byte, error) {
	key, err := rows.ParseKey(format, text)
	if wrong, ok := errors.AsType[*fault.Error](err); ok {
		return nil, usage("%s", wrong.Message).hint("%s", wrong.Hint)
	}
	return key, err
}

// jsonRow is one line of `app query --output json`. Times are in milliseconds since 1970.
type jsonRow struct {
	Partition   int32  `json:"partition"`
	Key         any    `json:"key"`
	Value       any    `json:"value"`
	Time        int64  `json:"time"`
	WindowStart *int64 `json:"window_start,omitempty"`
	WindowEnd   *int64 `json:"window_end,omitempty"`
}

// chooseForm finds how rows are printed.
func (q *storeQuery) chooseForm() error {
	if q.c.String("output") == "json" {
		q.write = q.appendJSON
		return nil
	}
	text := q.c.String("format")
	if text == "" {
		if text = `%k\t%v\n`; q.Windowed() {
			text = `%k\t%w\t%v\n`
		}
	}
	steps, err := q.parseForm(text)
	q.write = func(dst []byte, r rows.Row) []byte {
		for _, step := range steps {
			dst = step(dst, r)
		}
		return dst
	}
	return err
}

func (q *storeQuery) appendJSON(dst []byte, r rows.Row) []byte {
	j := jsonRow{
		Partition: int32(r.Partition), Key: rows.JSON(q.Store.KeyFormat, r.Key), Value: rows.JSON(q.Store.ValueFormat, r.Value),
		Time: r.Time.UnixMilli(),
	}
	if q.Windowed() {
		start, end := r.Start.UnixMilli(), r.End.UnixMilli()
		j.WindowStart, j.WindowEnd = &start, &end
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(j); err != nil {
		return append(dst, `{"error":"a row cannot be written as JSON"}`+"\n"...)
	}
	return append(dst, b.String()...)
}

// parseForm reads a format of rows.
func (q *storeQuery) parseForm(text string) ([]func([]byte, rows.Row) []byte, error) {
	var steps []func([]byte, rows.Row) []byte
	literal := func(b byte) {
		steps = append(steps, func(dst []byte, _ rows.Row) []byte { return append(dst, b) })
	}
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			b, n, err := unescape(text[i:])
			if err != nil {
				return nil, err
			}
			literal(b)
			i += n - 1
		case c == '%' && i+1 < len(text) && text[i+1] == '%':
			literal('%')
			i++
		case c == '%':
			letter := byte(0)
			if i++; i < len(text) {
				letter = text[i]
			}
			step := q.formLetter(letter)
			if step == nil {
				return nil, usage("the format %q is not understood", text).
					hint("%%k %%v %%T %%p %%w %%W %%%%, and %%w and %%W only for stores of windows")
			}
			steps = append(steps, step)
		default:
			literal(c)
		}
	}
	return steps, nil
}

func (q *storeQuery) formLetter(c byte) func([]byte, rows.Row) []byte {
	ms := func(of func(rows.Row) time.Time) func([]byte, rows.Row) []byte {
		return func(dst []byte, r rows.Row) []byte { return strconv.AppendInt(dst, of(r).UnixMilli(), 10) }
	}
	switch {
	case c == 'k':
		return func(dst []byte, r rows.Row) []byte { return append(dst, rows.Text(q.Store.KeyFormat, r.Key)...) }
	case c == 'v':
		return func(dst []byte, r rows.Row) []byte { return append(dst, rows.Text(q.Store.ValueFormat, r.Value)...) }
	case c == 'T':
		return ms(func(r rows.Row) time.Time { return r.Time })
	case c == 'p':
		return func(dst []byte, r rows.Row) []byte { return strconv.AppendInt(dst, int64(r.Partition), 10) }
	case c == 'w' && q.Windowed():
		return ms(func(r rows.Row) time.Time { return r.Start })
	case c == 'W' && q.Windowed():
		return ms(func(r rows.Row) time.Time { return r.End })
	}
	return nil
}
