package queue

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// rowVersion is the first byte of every value. Signed varints follow; a string has its length in front, a list its count, and a
// time is seconds and nanoseconds since 1970.
const rowVersion = 1

// shareRowVersion marks a row of settings that ends with a Share, or a row of positions that ends with Losses. Other queues keep
// rows that earlier builds read.
const shareRowVersion = 2

// missedRowVersion marks a row of positions that ends with Losses, Missed and the backlog. See Queue.SetStoresMissed.
const missedRowVersion = 3

const nanosPerMs = int64(time.Millisecond)

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

func appendText(b []byte, s string) []byte { return append(appendNumbers(b, int64(len(s))), s...) }

func (q *Queue) encodeConfig() []byte {
	c := &q.cfg
	b := appendNumbers([]byte{rowVersion}, int64(q.start), int64(q.begin.From), int64(c.Start), int64(c.StartOffset), int64(c.Acks),
		int64(c.AckWait), int64(c.MaxDeliveries), int64(c.MaxOut), int64(c.MaxWaiting), int64(c.Idle))
	for _, t := range [...]time.Time{q.created, c.StartTime, c.PausedUntil} {
		b = appendNumbers(b, t.Unix(), int64(t.Nanosecond()))
	}
	b = appendNumbers(b, int64(len(c.Filters)))
	for _, f := range c.Filters {
		b = appendText(b, f)
	}
	b = appendNumbers(b, int64(len(c.Backoff)))
	for _, d := range c.Backoff {
		b = appendNumbers(b, int64(d))
	}
	b = appendText(appendText(b, c.DeadLetters), string(c.Client))
	if !q.Shared() {
		return b
	}
	b[0] = shareRowVersion
	s := c.Share.Settings
	b = appendNumbers(appendText(b, c.Share.Group), bit(c.Share.Unindexed),
		int64(s.LockDuration), int64(s.DeliveryLimit), int64(s.MaxLocks), bit(s.ReadCommitted), bit(s.CopyRecords))
	return appendText(b, s.DeadLetters)
}

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

func decodeShare(r *reader) Share {
	s := Share{Group: r.text(maxGroupBytes), Unindexed: r.upTo(1) == 1, Settings: ShareSettings{
		LockDuration: time.Duration(r.number()), DeliveryLimit: int(r.number()), MaxLocks: int(r.number()),
		ReadCommitted: r.upTo(1) == 1, CopyRecords: r.upTo(1) == 1, DeadLetters: r.text(MaxNameBytes),
	}}
	if s.Group == "" {
		r.fail()
	}
	return s
}

func (q *Queue) decodeConfig(r *reader) {
	c := &q.cfg
	q.start, q.begin.From, c.Start, c.StartOffset = r.offset(), r.offset(), Start(r.upTo(int64(StartTime))), r.offset()
	c.Acks, c.AckWait, c.MaxDeliveries = Acks(r.upTo(int64(AckNone))), time.Duration(r.number()), int(r.number())
	c.MaxOut, c.MaxWaiting, c.Idle = int(r.number()), int(r.number()), time.Duration(r.number())
	for _, t := range [...]*time.Time{&q.created, &c.StartTime, &c.PausedUntil} {
		*t = time.Unix(r.number(), r.upTo(int64(time.Second)-1)).UTC()
	}
	for range r.upTo(MaxFilters) {
		c.Filters = append(c.Filters, r.text(MaxFilterBytes))
	}
	for range r.upTo(MaxBackoffs) {
		c.Backoff = append(c.Backoff, time.Duration(r.number()))
	}
	c.DeadLetters = r.text(MaxNameBytes)
	if client := r.text(MaxClientBytes); client != "" {
		c.Client = []byte(client)
	}
	if r.version == shareRowVersion {
		c.Share = decodeShare(r)
	}
}

func (p positions) encode() []byte {
	b := appendNumbers([]byte{rowVersion},
		int64(p.cursor), int64(p.delivered), int64(p.floor), int64(p.sequence), int64(p.floorSequence), p.givenUp)
	if m := p.missed; m != (Missed{}) || p.backlog > 0 {
		b[0] = missedRowVersion
		return appendNumbers(b, p.losses.Dropped, p.losses.Removed, m.Records, m.AtMs, bit(m.UpperBound), int64(p.backlog))
	}
	if p.losses == (Losses{}) {
		return b
	}
	b[0] = shareRowVersion
	return appendNumbers(b, p.losses.Dropped, p.losses.Removed)
}

func (q *Queue) decodePositions(r *reader) {
	q.cursor = r.offset()
	q.delivered.Next = record.Offset(r.upTo(int64(q.cursor)))
	q.floor.Next = record.Offset(r.upTo(int64(q.cursor)))
	q.delivered.Sequence, q.floor.Sequence, q.givenUp = uint64(r.number()), uint64(r.number()), r.number()
	if r.version >= shareRowVersion {
		q.losses = Losses{Dropped: r.number(), Removed: r.number()}
	}
	if r.version == missedRowVersion {
		q.missed = Missed{Records: r.upTo(math.MaxInt64), AtMs: r.number(), UpperBound: r.upTo(1) == 1}
		q.backlog, q.storesMissed = r.offset(), true
	}
	q.unsaved.positions, q.reported = q.positions(), q.losses
}

// encodeChosen writes the distance of each offset from the one before.
func encodeChosen(chosen []record.Offset) []byte {
	b, last := []byte{rowVersion}, record.Offset(0)
	for _, offset := range chosen {
		b, last = appendNumbers(b, int64(offset-last)), offset
	}
	return b
}

func (q *Queue) decodeChosen(r *reader) {
	for offset := record.Offset(0); len(r.rest) > 0; {
		offset += r.offset()
		if n := len(q.begin.Chosen); offset < 0 || n > 0 && offset <= q.begin.Chosen[n-1] {
			r.fail()
		}
		q.begin.Chosen = append(q.begin.Chosen, offset)
	}
	q.unsaved.chosenRows++
}

// encode writes the page's ledger, then for each pending record its count and stage in one number, and the deltas of its offset,
// sequence and times from the previous record: usually five bytes. Times are in ms, and due is rounded up.
func (p *page) encode() []byte {
	b := appendNumbers(append(make([]byte, 0, 32+6*len(p.notes)), rowVersion), int64(p.ledger.kind))
	var offset, before, since, due int64
	for _, n := range p.notes {
		sinceMs, dueMs := n.since/nanosPerMs, (n.due+nanosPerMs-1)/nanosPerMs
		b = appendNumbers(b, int64(n.count)<<3|int64(n.state), int64(n.offset)-offset, int64(n.before)-before, sinceMs-since, dueMs-due)
		offset, before, since, due = int64(n.offset), int64(n.before), sinceMs, dueMs
		if n.state == dying {
			b = appendText(b, n.words)
		}
	}
	return b
}

func (q *Queue) decodePage(r *reader, id int) {
	ledgers := q.ledgers()
	p := &page{id: id, ledger: ledgers[r.upTo(int64(len(ledgers)-1))]}
	var offset, before, since, due int64
	for len(r.rest) > 0 {
		head := r.upTo(math.MaxInt32<<3 | 7)
		offset, before, since, due = offset+r.number(), before+r.number(), since+r.number(), due+r.number()
		n := &note{
			page: p, count: int32(head >> 3), state: stage(head & 7),
			offset: record.Offset(offset), before: uint64(before), since: since * nanosPerMs, due: due * nanosPerMs,
		}
		if n.state == dying {
			n.words = r.text(MaxReasonBytes)
		}
		p.notes = append(p.notes, n)
		if len(p.notes) > pageNotes || min(since, due) < 0 || max(since, due) > never/nanosPerMs {
			r.fail()
		}
	}
	if len(p.notes) == 0 {
		r.fail()
	}
	// Rows come in the order of their numbers.
	q.pageTable.slots = append(q.pageTable.slots, make([]slot, id+1-len(q.pageTable.slots))...)
	q.pageTable.slots[id] = slot{page: p, saved: true}
	p.ledger.pages = append(p.ledger.pages, p)
	p.ledger.count += len(p.notes)
}

func (q *Queue) decodeRow(row state.StateRow) error {
	if len(row.Value) == 0 {
		return corrupt("its row %q is empty", row.Key)
	}
	version := row.Value[0]
	isKnown := version == rowVersion || version == shareRowVersion && len(row.Key) <= 1 ||
		version == missedRowVersion && string(row.Key) == string(keyPosition)
	if !isKnown {
		return fault.New(fault.UnsupportedVersion, "a row of the queue has version %d, which this build does not read", version).
			WithHint("start a build that is not older than the data directory")
	}
	r, number := &reader{rest: row.Value[1:], version: version}, int64(-1)
	if len(row.Key) == 5 {
		number = int64(binary.BigEndian.Uint32(row.Key[1:]))
	}
	switch {
	case string(row.Key) == string(keyConfig):
		q.decodeConfig(r)
	case string(row.Key) == string(keyPosition):
		q.decodePositions(r)
	case number == int64(q.unsaved.chosenRows) && row.Key[0] == keyChosen:
		q.decodeChosen(r)
	case number >= 0 && number < maxPages && row.Key[0] == keyPage:
		q.decodePage(r, int(number))
	default:
		r.fail()
	}
	if r.failed || len(r.rest) > 0 {
		return corrupt("its row %q is cut short or malformed", row.Key)
	}
	return nil
}

// reader decodes a value. After an error, all further reads return zero.
type reader struct {
	rest    []byte
	version byte
	failed  bool
}

func (r *reader) fail() { *r = reader{failed: true} }

func (r *reader) number() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) upTo(most int64) int64 {
	v := r.number()
	if v < 0 || v > most {
		r.fail()
		return 0
	}
	return v
}

func (r *reader) offset() record.Offset { return record.Offset(r.upTo(math.MaxInt64)) }

func (r *reader) text(mostBytes int) (s string) {
	n := r.upTo(int64(mostBytes))
	if n > int64(len(r.rest)) {
		r.fail()
		return ""
	}
	s, r.rest = string(r.rest[:n]), r.rest[n:]
	return s
}

func corrupt(format string, args ...any) error {
	return fault.New(fault.CorruptRecord, "the queue cannot be restored: %s", fmt.Sprintf(format, args...)).
		WithHint("delete the queue and make it again")
}
