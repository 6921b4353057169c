package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// readOn turns the next bytes of a file into records. It detects the layout from the file's head once, reads a block
// from the cursor on, and cuts it into rows. The block grows until it holds a whole row. Each record's source offset is
// the byte after its row.
//
// The hard part is the last row, which the writer may not have finished. For example, a file has the bytes "a\nb":
//
//	1. "a" is returned at once, with the offset 2. "b" waits for its line end.
//	2. After last.line.after.ms without a change, "b" is returned with the offset 3. The cursor notes that this row is open.
//	3. If the file grows, it is read from the start of that row. A mere line end gives no record. If the row has become "bc",
//	   that is a dead letter, since the topic has "b" already and "c" is no row.
//
// Special cases:
//
//   - A last row that is visibly unfinished, such as one with an open quote, holds the file with a warning. It becomes
//     a dead letter only when nothing can complete it: in a rotated file or a preview.
//   - A row that no topic would take holds the file too, since not even a dead letter could keep it.
//   - A file whose layout is refused becomes one dead letter. Its offset says so, and it is read from its start once
//     the settings fit.
//   - An earlier attempt may have written an open row and crashed before it stored the offset. writtenWithin finds that
//     row's end, and the rest is handled as in step 3.

const (
	maxRowBytes = 16 << 20
	retryAfter  = 5 * time.Second // a row that is too long, in a file that only grows
)

// readOn appends the rows in the next bytes. After an error the cursor is unchanged.
func (s *source) readOn(c *cursor, f *os.File, info fs.FileInfo, end ending, records []connect.Record) (_ []connect.Record, err error) {
	size := info.Size()
	if backsOff := s.task.Now().Before(c.retry) && size >= c.retrySize; backsOff {
		return records, nil
	}
	c.held = ""
	c.retry = time.Time{}
	if c.at >= size && !c.refused { // a refused file also ends at its offset, but its layout is tried again
		return records, nil
	}
	moved := *c // it replaces the cursor only if it gets past a row
	if moved.layout == nil {
		if err := s.findLayout(&moved, f, size, end); err != nil || moved.layout == nil {
			c.held = moved.held
			return records, err
		}
	}
	switch l := moved.layout; {
	case c.refused && l.refusal == nil: // the settings have changed, and no row of the file has been read
		return s.begin(c, f, info, records)
	case c.refused:
		return records, nil
	case l.doubt != nil && c.at > 0 && l.doubt.first:
		moved.doubted = fmt.Sprintf("%s is read as it was begun, but %s", c.name, l.doubt.why)
	case l.doubt != nil && c.at > 0: // rows are in the topic already, so the file cannot be refused as a whole
		c.hold(c.at, l.refusal)
		return records, nil
	case l.refusal != nil:
		return s.refuse(c, f, size, l.refusal, records)
	}
	first := len(records)
	if records, err = s.nextRows(&moved, f, size, end, records); err != nil {
		return records[:first], err
	}
	if moved.at == c.at {
		// Until a row has been read, more of the file may show another layout.
		c.held = moved.held
		c.retry = moved.retry
		c.retrySize = size
		c.passed = moved.layout.start
		return records, nil
	}
	*c = moved
	c.retrySize = size
	p := c.position()
	for i := first; i < len(records); i++ {
		records[i].Position.Note = p.Note
	}
	// Rows at the end that make no record, such as empty ones, must still move the source offset.
	if len(records) == first || records[len(records)-1].Position.At != p.At {
		records = append(records, connect.Record{Position: p})
	}
	return records, nil
}

// findLayout examines the same bytes as an earlier task attempt, if they suffice, so that the rest of a file is read like its
// first rows.
func (s *source) findLayout(c *cursor, f *os.File, size int64, end ending) error {
	head, err := s.bytesAt(f, 0, min(size, headBytes))
	if err != nil {
		return err
	}
	if c.head > 0 && c.head <= int64(len(head)) {
		then := ending{quiet: true, closed: c.headClosed}
		c.layout = layoutOf(s.task.Config, head[:c.head], then, c.head == headBytes)
		if c.layout != nil {
			return nil
		}
	}
	if size > headBytes { // the head does not end where the file does
		end = ending{}
	}
	c.layout = layoutOf(s.task.Config, head, end, size >= headBytes)
	if c.layout == nil && end.closed {
		c.hold(c.at, errors.New("it has no header yet: if the file is complete, "+noHeaderRemedy))
	} else if c.layout != nil && c.layout.format != "lines" {
		c.head = int64(len(head))
		c.headClosed = end.closed
	}
	return nil
}

// refuse returns the single dead letter of a file that is not read.
func (s *source) refuse(c *cursor, f *os.File, size int64, why error, records []connect.Record) ([]connect.Record, error) {
	all, err := probe(f, size)
	if err != nil {
		return records, err
	}
	c.at = size
	c.probes = all
	c.summed = false
	c.check = nil
	c.refused = true
	c.head = 0
	letter := s.bad(c, size, c.name, fmt.Errorf("%w. Nothing of the file was read: it is read from its start when the settings fit it, "+
		"or when a corrected file takes its name", why))
	letter.Position = c.position()
	return append(records, letter), nil
}

// nextRows reads as many bytes as the next row needs, and moves the cursor past the rows in them.
func (s *source) nextRows(c *cursor, f *os.File, size int64, end ending, records []connect.Record) ([]connect.Record, error) {
	at := max(c.at, c.layout.start)
	open, err := s.endsInRow(c, f)
	from := at
	cut := s.rows
	if open {
		from = max(at-c.open, c.layout.start)
		cut = s.restOfRow
	}
	for want := int64(enough) + at - from; err == nil && at < size; want = min(4*want, maxRowBytes) {
		var raw []byte
		if raw, err = s.bytesAt(f, from, min(want, size-from)); err != nil {
			break
		}
		var to int64
		atEnd := from+int64(len(raw)) == size
		known := ending{}
		if atEnd {
			known = end
		}
		switch records, to = cut(c, raw, from, known, records); {
		case to > at:
			return records, s.advance(c, f, from, raw[:to-from])
		case c.held != "":
			return records, nil
		case len(raw) >= maxRowBytes:
			s.holdLong(c, from)
			return records, nil
		case atEnd:
			return records, nil
		}
	}
	return records, err
}

// endsInRow reports whether the last row was read without a line ending. It checks the file, so it works for every stored offset.
func (s *source) endsInRow(c *cursor, f *os.File) (bool, error) {
	l := c.layout
	one := l.encoding.width(l.newline)
	if l.spread || c.at-one < l.start {
		return false, nil
	}
	raw, err := s.bytesAt(f, c.at-one, one)
	if err != nil {
		return false, err
	}
	notedOpen := c.open > 0 && c.at == c.probes.end // the row may end in a newline that is quoted or escaped
	return l.encoding.decode(raw) != l.newline || notedOpen, nil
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

// rows appends the complete rows of raw, which starts at a byte of the file, and returns the byte after them.
func (s *source) rows(c *cursor, raw []byte, at int64, end ending, records []connect.Record) ([]connect.Record, int64) {
	const most = 4096 // of one Read, since a record is larger than a short line
	l := c.layout
	topic := s.task.Config["topic"]
	text := l.encoding.decode(raw)
	records = slices.Grow(records, min(most, strings.Count(text, l.newline)+1))
	for n := 0; text != "" && n < most; n++ {
		var (
			v   data.Value
			err error
		)
		row, taken := l.next(text, false)
		open := taken == 0
		if open && !end.closed {
			break
		} else if open {
			row, taken = l.next(text, true)
			if err = l.unfinished(row, taken); err != nil && !end.final {
				c.hold(at, fmt.Errorf("the row there is not finished, since %w", err))
				break
			} else if taken == 0 && l.spread {
				row = text
				taken = len(text)
			} else if taken == 0 { // a quote that is never closed costs one line
				row, taken = nextLine(text, l.newline[0], true)
			}
		}
		width := l.encoding.width(text[:taken])
		if to := c.writtenWithin(at, at+width); to > 0 {
			c.open = to - at
			return records, to
		}
		if err == nil {
			v, err = l.value(row)
		}
		if len(row) > config.MaxMaxMessageBytes && !s.mayFit(v, err) {
			s.holdLong(c, at)
			break
		}
		at += width
		text = text[taken:]
		c.open = 0
		if open && text == "" {
			c.open = width
		}
		switch {
		case errors.Is(err, errNoCells):
			s.emptyRows++
		case errors.Is(err, errRepeatedHeader):
			s.headerRows++
		case errors.Is(err, errEmpty):
		case err != nil:
			records = append(records, s.bad(c, at, row, fmt.Errorf("the row before byte %d: %w", at, err)))
		default:
			records = append(records, connect.Record{Topic: topic, Value: v, Position: c.before(at)})
		}
	}
	return records, at
}

// writtenWithin returns the byte between from and to at which a record of an earlier task attempt ends, or 0 if there is none.
// That attempt read the row without its line ending, and crashed before the source offset was stored.
func (c *cursor) writtenWithin(from, to int64) int64 {
	for len(c.written) > 0 && c.written[0] < to {
		at := c.written[0]
		c.written = c.written[1:]
		if at > max(from, c.at) && !c.layout.spread { // spread JSON needs no line ends, so none of its rows is open
			return at
		}
	}
	return 0
}

// mayFit reports whether the record of an oversized row could still fit into a topic: JSON loses its spaces, and transforms drop
// fields.
func (s *source) mayFit(v data.Value, err error) bool {
	if err != nil {
		return errors.Is(err, errEmpty)
	}
	return s.task.Config["transforms"] != "" || len(data.AppendText(nil, v)) <= config.MaxMaxMessageBytes
}

// restOfRow is like rows, for bytes that start with a row that was read up to the cursor. If more than a line ending was appended
// since, the whole row becomes a dead letter.
func (s *source) restOfRow(c *cursor, raw []byte, from int64, end ending, records []connect.Record) ([]connect.Record, int64) {
	l := c.layout
	text := l.encoding.decode(raw)
	read := l.encoding.decode(raw[:c.at-from])
	if _, err := l.value(strings.TrimSuffix(read, "\r")); read != "" && errors.Is(err, errEmpty) {
		return s.rows(c, raw, from, end, records) // it has made no record
	}
	row, taken := l.next(text, end.closed)
	if taken == 0 && !end.final {
		if end.closed {
			c.hold(c.at, fmt.Errorf("the row there is not finished, since %w", l.unfinished(row, 0)))
		}
		return records, from
	}
	if taken <= len(read) {
		rest, more := nextLine(text[min(len(read), len(text)):], l.newline[0], end.closed)
		if more == 0 {
			return records, from
		}
		row = read + rest
		taken = len(read) + more
	}
	if len(row) > config.MaxMaxMessageBytes {
		s.holdLong(c, from)
		return records, from
	}
	at := from + l.encoding.width(text[:taken])
	harmless := "\r\n"
	c.open = 0
	if text[taken-1] != l.newline[0] {
		c.open = at - from
	}
	if l.format == "json" {
		harmless = spaces
	}
	if strings.Trim(text[len(read):taken], harmless) == "" {
		return records, at
	}
	why := fmt.Errorf("the row before byte %d has grown after it was read up to byte %d, so the record of it is incomplete: "+
		"raise last.line.after.ms, or write the file under another name and then rename it", at, c.at)
	return append(records, s.bad(c, at, row, why)), at
}

// hold suspends reading a file before a byte, with a warning.
func (c *cursor) hold(at int64, why error) {
	c.held = fmt.Sprintf("is not read from byte %d on: %v", at, why)
}

func (s *source) holdLong(c *cursor, at int64) {
	c.hold(at, fmt.Errorf("the row there has more than %d MiB, which no topic takes: shorten or remove it, and reading goes on from there; "+
		"if it is many rows, check its quotes and the setting format", config.MaxMaxMessageBytes>>20))
	c.retry = s.task.Now().Add(retryAfter)
}

func (c *cursor) before(at int64) connect.Position {
	return connect.Position{Where: c.name, At: connect.Mark{c.generation, uint64(at)}}
}

func (s *source) bad(c *cursor, at int64, row string, why error) connect.Record {
	return connect.Record{
		Topic: s.task.Config["topic"], Value: data.Bytes([]byte(row)), Position: c.before(at), Bad: fmt.Errorf("%s: %w", c.name, why),
	}
}
