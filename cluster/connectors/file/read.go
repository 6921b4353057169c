package file

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	maxRowBytes = 16 << 20
	shownBytes  = 1024 // of a row that is too long, in its dead letter
)

// readOn adds the rows of the next bytes. At an error nothing has moved.
func (s *source) readOn(c *cursor, f *os.File, size int64, closed bool, records []connect.Record) (_ []connect.Record, err error) {
	if c.at >= size {
		return records, nil
	}
	if c.layout == nil {
		head, err := s.bytesAt(f, 0, min(size, headBytes))
		if err != nil {
			return records, err
		}
		if c.layout = layoutOf(s.task.Config, head, closed && size <= headBytes, size >= headBytes); c.layout == nil {
			return records, nil
		}
	}
	l, first := c.layout, len(records)
	at := max(c.at, l.start)
	if l.refusal != nil {
		at, records = size, append(records, s.bad(c, size, c.name, l.refusal))
	} else if at, err = s.behindLateEnd(l, f, at, size); err != nil {
		return records, err
	}
	for want := int64(enough); len(records) == first && at < size; want *= 4 {
		raw, err := s.bytesAt(f, at, min(want, size-at))
		if err != nil {
			return records[:first], err
		}
		from, atEnd := at, at+int64(len(raw)) == size
		if records, at = s.rows(c, raw, at, closed && atEnd, len(raw) >= maxRowBytes, records); at > from || atEnd {
			break
		}
		if len(raw) >= maxRowBytes {
			if records, at, err = s.passLongRow(c, f, at, size, closed, records); err != nil {
				return records[:first], err
			}
			break
		}
	}
	if at == c.at {
		return records, nil
	}
	moved := *c
	if moved.probes, err = probe(f, at); err != nil {
		return records[:first], err
	}
	moved.at = at
	*c = moved
	p := c.position()
	for i := first; i < len(records); i++ {
		records[i].Position.Note = p.Note
	}
	if len(records) == first || records[len(records)-1].Position.At != p.At {
		records = append(records, connect.Record{Position: p})
	}
	return records, nil
}

// behindLateEnd passes the end of a line that was counted before it had one.
func (s *source) behindLateEnd(l *layout, f *os.File, at, size int64) (int64, error) {
	one := l.encoding.width(l.newline)
	if l.format != "lines" || at-one < l.start || at >= size {
		return at, nil
	}
	raw, err := s.bytesAt(f, at-one, min(3*one, size-at+one))
	if err != nil || l.encoding.decode(raw[:one]) == l.newline {
		return at, err
	}
	for _, end := range []string{"\r\n", l.newline} {
		if strings.HasPrefix(l.encoding.decode(raw[one:]), end) {
			return at + l.encoding.width(end), nil
		}
	}
	return at, nil
}

func (s *source) bytesAt(f *os.File, at, n int64) ([]byte, error) {
	b := s.buffer
	if int64(cap(b)) < n {
		if b = make([]byte, n); n <= enough {
			s.buffer = b
		}
	}
	_, err := f.ReadAt(b[:n], at)
	return b[:n], err
}

// rows adds the whole rows of raw, which lies at a byte of the file, and tells the byte behind them. last: the file ends with raw.
// stuck: no more will be read for the first row.
func (s *source) rows(c *cursor, raw []byte, at int64, last, stuck bool, records []connect.Record) ([]connect.Record, int64) {
	const most = 4096 // of one Read, since a record is larger than a short line
	l, topic := c.layout, s.task.Config["topic"]
	text := l.encoding.decode(raw)
	records = slices.Grow(records, min(most, strings.Count(text, l.newline)+1))
	for n := 0; text != "" && n < most; n++ {
		row, taken := l.next(text, last, stuck && n == 0)
		if taken == 0 {
			break
		}
		at, text = at+l.encoding.width(text[:taken]), text[taken:]
		switch v, err := l.value(row); {
		case errors.Is(err, errEmpty):
		case err != nil:
			records = append(records, s.bad(c, at, row, fmt.Errorf("the row before byte %d: %w", at, err)))
		default:
			records = append(records, connect.Record{Topic: topic, Value: v, Position: c.before(at)})
		}
	}
	return records, at
}

func (c *cursor) before(at int64) connect.Position {
	return connect.Position{Where: c.name, At: connect.Mark{c.generation, uint64(at)}}
}

func (s *source) bad(c *cursor, at int64, row string, why error) connect.Record {
	return connect.Record{
		Topic: s.task.Config["topic"], Value: data.Bytes([]byte(row)), Position: c.before(at), Bad: fmt.Errorf("%s: %w", c.name, why),
	}
}

// passLongRow makes one dead letter of a line that is longer than any record, once its end is there.
func (s *source) passLongRow(
	c *cursor, f *os.File, from, size int64, closed bool, records []connect.Record,
) ([]connect.Record, int64, error) {
	l, shown, at, ended := c.layout, "", from, false
	for at < size && !ended {
		raw, err := s.bytesAt(f, at, min(enough, size-at))
		if err != nil {
			return records, from, err
		}
		text := l.encoding.decode(raw)
		if at == from {
			shown = text[:min(len(text), shownBytes)]
		}
		if i := strings.Index(text, l.newline); i >= 0 {
			at, ended = at+l.encoding.width(text[:i+1]), true
		} else {
			at += int64(len(raw))
		}
	}
	if !ended && !closed {
		return records, from, nil
	}
	why := fmt.Errorf("the row at byte %d has %d bytes, and %d are the most: look at the setting format", from, at-from, maxRowBytes)
	return append(records, s.bad(c, at, shown, why)), at, nil
}
