package format

import (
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
	if len(b) < 2 || b[0] != '{' || b[1] == 0 || !utf8.Valid(b) {
		if text, err = textOf(b); err != nil {
			return err
		}
	}
	p := jsonscan.New(text)
	for _, m := range *r.expected.Load() {
		if !p.Skip(m.before) {
			break
		}
		m.put(dst, p.Value(1))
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

// copyTexts moves the fields in textSlots out of the record, into one allocation.
func (r *recordReader) copyTexts(dst row.Row) {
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
		members = append(members, member{strings.Clone(text[end:p.Offset()]), r.targetOf(name)})
		p.Value(1)
		end = p.Offset()
	}
	r.expected.Store(&members)
}
