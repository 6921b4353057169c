package format

import (
	"math"
	"strings"
	"sync/atomic"
	"unicode/utf8"
	"unsafe"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// recordReader reads records that are JSON objects. A producer writes its members in one order and spelling, so the reader expects
// those of an earlier record: one comparison then replaces scanning a name and finding its column. Values are always validated.
type recordReader struct {
	*object
	textSlots []int // of the wanted columns whose values may refer to the record's text

	expected atomic.Pointer[[]member]
	misses   atomic.Uint32
}

// member is a member of an earlier record.
type member struct {
	before string // the text from the end of the previous value, or from the start of the record, to its value
	target
	plain *row.Type // of its column, if a plain value needs no second pass
}

const (
	missesPerUpdate  = 1024     // records with unexpected members, of which one becomes the expected one
	maxExpectedBytes = 16 << 10 // of all member.before
)

func newRecordReader(columns *object) *recordReader {
	r := &recordReader{object: columns}
	r.expected.Store(new([]member))
	for _, f := range columns.wanted {
		switch f.t.Kind {
		case row.Boolean, row.Int, row.BigInt, row.Double, row.Date, row.Time, row.Timestamp:
		default:
			r.textSlots = append(r.textSlots, f.slot)
		}
	}
	return r
}

// read is a Reader.
func (r *recordReader) read(b []byte, dst row.Row) (err error) {
	// Invariant: nothing refers to this text after the call. See copyTexts and expect; errors never quote a record.
	text := unsafe.String(unsafe.SliceData(b), len(b))
	members := *r.expected.Load()
	taken, end := readPlain(members, text, 0, dst) // what it accepts is valid UTF-8
	if len(b) < 2 || b[0] != '{' || b[1] == 0 || !utf8.Valid(b[end:]) {
		r.clear(dst)
		if text, err = textOf(b); err != nil {
			return err
		}
		taken, end = 0, 0
	}
	p := jsonscan.NewAt(text, end)
	for members = members[taken:]; len(members) > 0 && strings.HasPrefix(text[end:], members[0].before); members = members[1+taken:] {
		p = jsonscan.NewAt(text, end+len(members[0].before))
		if members[0].put(dst, p.Value(1)); p.Failed() {
			break
		}
		taken, end = readPlain(members[1:], text, p.Offset(), dst)
		p = jsonscan.NewAt(text, end)
	}
	var unexpected bool
	switch {
	case p.Offset() > 0:
		unexpected = p.More('}')
	case p.Peek() == '{':
		unexpected = p.Open('}')
	default:
		return noObject(&p)
	}
	if unexpected {
		r.find(&p, dst)
	}
	if err = endOf(&p); err == nil {
		r.copyTexts(dst)
		err = r.convert(dst)
	}
	if err != nil {
		r.clear(dst)
	} else if unexpected && r.misses.Add(1)%missesPerUpdate == 1 {
		r.expect(text)
	}
	return err
}

// readPlain reads members from an offset on, for as long as they are the expected ones and have plain integers or strings. It returns
// their number, and the offset after them.
func readPlain(members []member, text string, offset int, dst row.Row) (taken, end int) {
	rest := text[offset:]
	for ; taken < len(members); taken++ {
		m := &members[taken]
		if len(rest) <= len(m.before) || rest[:len(m.before)] != m.before {
			break
		}
		value, size := rest[len(m.before):], 0
		if value[0] == '"' {
			if size = 2 + jsonscan.PlainBytes(value[1:]); size > len(value) || value[size-1] != '"' {
				break
			}
			if m.slot >= 0 {
				m.putString(dst, value[:size])
			}
		} else {
			var n int64
			if n, size = jsonscan.PlainInteger(value); size == 0 {
				break
			}
			if t := m.plain; t != nil && (t.Kind == row.BigInt || t.Kind == row.Int && n <= math.MaxInt32) {
				dst[m.slot] = row.FromInt(n)
			} else {
				m.put(dst, value[:size])
			}
		}
		rest = value[size:]
	}
	return taken, len(text) - len(rest)
}

// putString takes a string without escapes.
func (m *member) putString(dst row.Row, quoted string) {
	switch text := quoted[1 : len(quoted)-1]; {
	case m.plain == nil:
	case m.plain.Kind == row.Varchar:
		dst[m.slot] = row.FromText(text)
		return
	case m.plain.Kind == row.Timestamp:
		if v, ok := plainTimestamp(text, m.plain.Micros); ok {
			dst[m.slot] = v
			return
		}
	}
	m.put(dst, quoted)
}

// copyTexts moves the fields in textSlots out of the record, into one allocation.
func (r *recordReader) copyTexts(dst row.Row) {
	if len(r.textSlots) == 1 {
		dst[r.textSlots[0]].Text = strings.Clone(dst[r.textSlots[0]].Text)
		return
	}
	size := 0
	for _, slot := range r.textSlots {
		size += len(dst[slot].Text)
	}
	var all strings.Builder
	all.Grow(size)
	for _, slot := range r.textSlots {
		from := all.Len()
		all.WriteString(dst[slot].Text)
		dst[slot].Text = all.String()[from:]
	}
}

// expect takes the members of a valid object for those of the next records.
func (r *recordReader) expect(text string) {
	var members []member
	p, end, size := jsonscan.New(text), 0, 0
	p.Peek()
	for more := p.Open('}'); more; more = p.More('}') {
		name := p.Name()
		p.Peek()
		if size += p.Offset() - end; size > maxExpectedBytes {
			break
		}
		m := member{before: strings.Clone(text[end:p.Offset()]), target: r.targetOf(name)}
		for _, f := range r.buckets[bucketOf(name)] {
			if m.exact && m.slot >= 0 && f.slot == m.slot && f.unitsPerMs == 0 {
				m.plain = &f.t
			}
		}
		members = append(members, m)
		p.Value(1)
		end = p.Offset()
	}
	r.expected.Store(&members)
}
