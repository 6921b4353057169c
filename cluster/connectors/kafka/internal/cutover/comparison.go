package cutover

// A comparison merges both logs by offset. Records at the same offset must be equal. A record that only one side has is a difference,
// unless the other side begins after it, or the topic is compacted: then it is a suspect, and suspects.go looks for an explanation.
//
//	there   0:a=1        2:a=3  3:b=4
//	here           1:b=2 2:a=3           suspects: a at 0, cleared by 2; b at 1, replaced by b at 3, which stays
//
// Only suspects take memory. When there are too many, half of the key space is left to another pass.

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxDifferences is how many differences end the comparison of a partition.
	maxDifferences = 5
	// maxSuspects take about 15 MB.
	maxSuspects = 250_000
	// growingEnd ends a cursor at the first read that reaches the end of its log.
	growingEnd record.Offset = math.MaxInt64
	// maxChase limits the reads of such a cursor beyond the end that it has seen first.
	maxChase = 200
)

// side is one of the two clusters.
type side uint8

const (
	here side = iota
	there
)

func (s side) other() side { return 1 - s }

func (s side) String() string { return [...]string{"this cluster", "the other cluster"}[s] }

// chunk is what one read returns.
type chunk struct {
	records    []record.Record // committed ones, from the offset that was asked for
	next       record.Offset   // the log start, if the read was before it
	start, end record.Offset   // of the log at that moment
}

// readFunc reads a log. It makes progress unless from is at the end.
type readFunc func(ctx context.Context, from record.Offset) (chunk, error)

// cursor walks the records of a log in [from, to).
type cursor struct {
	read     readFunc
	from, to record.Offset
	chunk                  // the last one, without the records that were taken
	firstEnd record.Offset // of the first one
	chased   int
}

// peek returns the next record, or nil at the end. It stays the next one until pop is called.
func (c *cursor) peek(ctx context.Context) (*record.Record, error) {
	for len(c.records) == 0 && c.from < c.to {
		got, err := c.read(ctx, c.from)
		if err != nil {
			return nil, err
		}
		if c.firstEnd == 0 {
			c.firstEnd = got.end
		} else if c.to == growingEnd && c.from >= c.firstEnd {
			c.chased++
		}
		switch {
		case c.to == growingEnd && got.next >= got.end:
			c.to = got.next
		case c.chased > maxChase:
			return nil, fmt.Errorf("it grows faster than it is read, at offset %d; raise max.bytes.per.second", c.from)
		case got.next <= c.from:
			return nil, fmt.Errorf("nothing can be read at offset %d", c.from)
		}
		c.chunk, c.from = got, got.next
	}
	if len(c.records) == 0 || c.records[0].Offset >= c.to {
		return nil, nil
	}
	return &c.records[0], nil
}

func (c *cursor) pop() { c.records = c.records[1:] }

// keyHash stands for a key. Its seeds are random, so nobody can choose keys that collide.
type keyHash [2]uint64

// keySpace has the keys whose hashes end in the lowest bits of suffix.
type keySpace struct {
	suffix uint64
	bits   uint8
}

func (s keySpace) has(h keyHash) bool { return h[0]&(1<<s.bits-1) == s.suffix }

// difference is an offset at which the logs differ.
type difference struct {
	offset record.Offset
	what   string
}

// comparison compares the offsets [from, to) of one partition.
type comparison struct {
	logs      [2]readFunc // by side
	from, to  record.Offset
	compacted bool
	// mirrored means that the records from to on are the same in both logs, as far as ours goes.
	mirrored bool
	// expiresHere means that retention or a user may have deleted the beginning of our log.
	expiresHere bool
	// forgets means that a key may have been deleted after the cut, and its tombstone may be gone too.
	forgets bool
	limit   int // for suspects
	// wasCopied is nil, or tells a record that has been erased here. Those do not end the comparison, however many they are.
	wasCopied func(context.Context, *record.Record) bool

	compared, expired int64
	differences       []difference
	undecided         []record.Offset
	erased            int64
	firstErased       record.Offset

	seeds [2]maphash.Seed
	todo  []keySpace
}

// run returns an error if a log cannot be read. The differences that were found until then stand.
func (c *comparison) run(ctx context.Context) error {
	c.seeds, c.todo = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, []keySpace{{}}
	for first := true; len(c.todo) > 0 && !c.enough(); first = false {
		p := pass{comparison: c, first: first, keys: c.todo[0], suspects: map[keyHash]suspect{}}
		c.todo = c.todo[1:]
		if err := p.merge(ctx); err != nil {
			return err
		}
		for _, s := range []side{here, there} {
			if err := c.judge(ctx, s, p.suspects); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *comparison) enough() bool { return len(c.differences) >= maxDifferences }

func (c *comparison) differ(offset record.Offset, format string, args ...any) {
	c.differences = append(c.differences, difference{offset, fmt.Sprintf(format, args...)})
}

func (c *comparison) hash(key []byte) keyHash {
	return keyHash{maphash.Bytes(c.seeds[0], key), maphash.Bytes(c.seeds[1], key)}
}

// expiredIn reports whether retention explains that a log with this start lacks an offset.
func (c *comparison) expiredIn(s side, start, offset record.Offset) bool {
	return offset < start && (s == there || c.expiresHere)
}

// pass is one merge of both logs. Only the first one counts and compares the records.
type pass struct {
	*comparison
	first    bool
	keys     keySpace
	suspects map[keyHash]suspect
}

func (p *pass) merge(ctx context.Context) error {
	cursors := [2]cursor{{read: p.logs[here], from: p.from, to: p.to}, {read: p.logs[there], from: p.from, to: p.to}}
	for !p.enough() {
		var next [2]*record.Record
		for s := range cursors {
			var err error
			if next[s], err = cursors[s].peek(ctx); err != nil {
				return fmt.Errorf("in %s: %w", side(s), err)
			}
		}
		only := here
		switch a, b := next[here], next[there]; {
		case a == nil && b == nil:
			return nil
		case a != nil && b != nil && a.Offset == b.Offset:
			p.inBoth(a, b)
			cursors[here].pop()
			cursors[there].pop()
			continue
		case a == nil || b != nil && b.Offset < a.Offset:
			only = there
		}
		p.inOne(ctx, only, next[only], cursors[only.other()].start)
		cursors[only].pop()
	}
	clear(p.suspects) // records that were not read may explain them
	return nil
}

func (p *pass) inBoth(a, b *record.Record) {
	if p.first {
		p.compared++
		if field := differingField(a, b); field != "" {
			p.differ(a.Offset, "the records have different %s", field)
		}
	}
	if len(p.suspects) > 0 && a.Key != nil {
		delete(p.suspects, p.hash(a.Key))
	}
}

func (p *pass) inOne(ctx context.Context, s side, r *record.Record, otherStart record.Offset) {
	switch {
	case p.expiredIn(s.other(), otherStart, r.Offset), p.compacted && r.Key == nil: // Kafka's cleaner drops records without a key
		if p.first {
			p.expired++
		}
	case !p.compacted && s == there && p.wasCopied != nil && p.wasCopied(ctx, r):
		if p.erased++; p.erased == 1 {
			p.firstErased = r.Offset
		}
	case !p.compacted:
		p.differ(r.Offset, "only %s has a record", s)
	default:
		if h := p.hash(r.Key); p.keys.has(h) {
			p.suspects[h] = suspect{offset: r.Offset, in: s, tombstone: r.Value == nil}
		}
		for len(p.suspects) > p.limit {
			p.todo = append(p.todo, keySpace{p.keys.suffix | 1<<p.keys.bits, p.keys.bits + 1})
			p.keys.bits++
			maps.DeleteFunc(p.suspects, func(h keyHash, _ suspect) bool { return !p.keys.has(h) })
		}
	}
}

// differingField returns "" for equal records.
func differingField(a, b *record.Record) string {
	same := func(x, y []byte) bool { return (x == nil) == (y == nil) && bytes.Equal(x, y) }
	switch {
	case !same(a.Key, b.Key):
		return "keys"
	case !same(a.Value, b.Value):
		return "values"
	case !slices.EqualFunc(a.Headers, b.Headers, func(x, y record.Header) bool { return x.Key == y.Key && same(x.Value, y.Value) }):
		return "headers"
	case a.TimestampMs != b.TimestampMs:
		return "times"
	}
	return ""
}
