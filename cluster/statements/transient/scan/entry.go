package scan

// An entry has the records of one key that can still decide its row. Nearly always that is one. There are more in two cases:
//
//   - The key is in several partitions. Each keeps its own newest record, and a read compares them. So an entry does not depend on how
//     partitions were interleaved, and a read can ignore what a trim has removed since.
//   - A newer record has unreadable columns. A query that uses one of them skips that record, and needs the one before.
//
// Example: offset 1 is readable, and 2 and 3 have an unreadable date. The entry keeps 1 and 3: any query that can read 2 can read 3.

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/source"
)

var errDamagedEntry = errors.New("an entry of a table's index is damaged")

// change is a record of a table. It owns none of its bytes.
type change struct {
	record.Record
	partition  record.Partition
	version    []byte // a source.Version
	deletes    bool
	unreadable []byte // 1 for each column that cannot be decoded, and lastly for the record as such; empty: it is readable
}

func (c *change) order() source.Version {
	v, _ := source.ParseVersion(c.version) // classify has encoded it
	return v
}

// hides reports whether c makes an earlier record of its key needless.
func (c *change) hides(earlier *change) bool {
	for i, bad := range c.unreadable {
		if bad == 1 && (len(earlier.unreadable) == 0 || earlier.unreadable[i] == 0) {
			return false
		}
	}
	return c.partition == earlier.partition
}

// entry is sorted by partition and offset.
type entry []change

// with adds the next record of a partition. It reuses the memory of e.
func (e entry) with(c *change) entry {
	next := *c
	for i := range e {
		if e[i].partition == c.partition && len(e[i].unreadable) == 0 {
			own := c.order()
			if kept, _ := own.Replace(e[i].order()); kept != own {
				next.version = kept.Append(nil)
			}
		}
	}
	e = slices.DeleteFunc(e, func(earlier change) bool { return c.hides(&earlier) })
	at := len(e)
	for at > 0 && e[at-1].partition > c.partition {
		at--
	}
	return slices.Insert(e, at, next)
}

// newest returns the index of the record that decides the row, and whether that is a guess. e must not be empty.
func (e entry) newest(p *source.Placement) (at int, guessed bool) {
	if at = len(e) - 1; e[0].partition == e[at].partition {
		return at, false
	}
	var key uint32
	var lasts []int // of each partition
	for i := range e {
		if !e[i].deletes { // a deletion is stored without its key
			key = source.HashKey(e[i].Key)
		}
		if i == at || e[i].partition != e[i+1].partition {
			lasts = append(lasts, i)
		}
	}
	for _, i := range lasts[:len(lasts)-1] {
		if later, _ := p.Later(key, e[i].order(), e[at].order()); later {
			at = i
		}
	}
	if !e[at].deletes { // it may be spelled differently
		key = source.HashKey(e[at].Key)
	}
	return at, slices.ContainsFunc(lasts, func(i int) bool {
		later, known := p.Later(key, e[at].order(), e[i].order())
		return i != at && (!later || !known) && (!e[i].deletes || !e[at].deletes)
	})
}

func (e entry) spansPartitions() bool { return len(e) > 0 && e[0].partition != e[len(e)-1].partition }

func (e entry) onlyDeletes() bool {
	return !slices.ContainsFunc(e, func(c change) bool { return !c.deletes })
}

func (e entry) append(dst []byte) []byte {
	for i := range e {
		c, deletes := &e[i], int64(0)
		if c.deletes {
			deletes = 1
		}
		for _, n := range [...]int64{int64(c.partition), int64(c.Offset), c.TimestampMs, deletes, int64(len(c.Headers))} {
			dst = binary.AppendVarint(dst, n)
		}
		for _, b := range [...][]byte{c.version, c.unreadable, c.Key, c.Value} {
			dst = appendSized(dst, b)
		}
		for _, h := range c.Headers {
			dst = appendSized(appendSized(dst, []byte(h.Key)), h.Value)
		}
	}
	return dst
}

func appendSized(dst, b []byte) []byte { return append(binary.AppendVarint(dst, int64(len(b))), b...) }

// entryParser reuses its memory: an entry is valid until the next call, and aliases its bytes.
type entryParser struct {
	changes entry
	headers []record.Header
	rest    []byte
	err     error
}

func (p *entryParser) parse(b []byte) (entry, error) {
	p.changes, p.headers, p.rest, p.err = p.changes[:0], p.headers[:0], b, nil
	for len(p.rest) > 0 && p.err == nil {
		c, first := change{partition: record.Partition(p.number())}, len(p.headers)
		c.Offset, c.TimestampMs, c.deletes = record.Offset(p.number()), p.number(), p.number() == 1
		headers := p.number()
		c.version, c.unreadable, c.Key, c.Value = p.sized(), p.sized(), p.sized(), p.sized()
		for ; headers > 0 && p.err == nil; headers-- {
			p.header()
		}
		c.Headers = p.headers[first:]
		p.changes = append(p.changes, c)
	}
	return p.changes, p.err
}

// header allocates no name if the previous entry had the same one in this place.
func (p *entryParser) header() {
	p.headers = slices.Grow(p.headers, 1)[:len(p.headers)+1]
	h := &p.headers[len(p.headers)-1]
	if name := p.sized(); h.Key != string(name) {
		h.Key = string(name)
	}
	h.Value = p.sized()
}

func (p *entryParser) number() int64 {
	n, size := binary.Varint(p.rest)
	if size <= 0 {
		p.err = errDamagedEntry
		return 0
	}
	p.rest = p.rest[size:]
	return n
}

func (p *entryParser) sized() (b []byte) {
	if n := p.number(); n >= 0 && n <= int64(len(p.rest)) {
		b, p.rest = p.rest[:n], p.rest[n:]
	} else {
		p.err = errDamagedEntry
	}
	return b
}

// summary is what the records without a usable key say about a table.
type summary struct {
	truncation *landmark // the latest
	keyless    []keyless // by partition
	keys       source.KeySurvey
	scatter    scatter
	latest     []source.Version // by partition; it may be too short
	rewind     *landmark        // the last record before the log positions went back
}

// landmark is a record's place in its topic and in the order of the table. It is immutable.
type landmark struct {
	partition record.Partition
	offset    record.Offset
	version   source.Version
	doubt     string          // a warning for readers
	ends      []record.Offset // of a truncation: see capturestate.Ends

	snapshotMs int64 // the timestamp of a truncation with which a snapshot begins
}

// keyless counts the records of a partition whose key is unreadable.
type keyless struct {
	count int64
	first record.Offset
	cause error // of the first
	last  source.Version
}

func (s *summary) truncates(v source.Version) bool {
	return s.truncation != nil && v.Before(s.truncation.version)
}

// note takes a record that has no key for the given cause.
func (s *summary) note(at landmark, cause error) {
	switch k := &s.keyless[at.partition]; {
	case s.truncates(at.version):
	case errors.Is(cause, source.ErrTruncated):
		s.truncation = &at
	case k.count == 0 || s.truncates(k.last):
		*k = keyless{1, at.offset, cause, at.version}
	default:
		k.count, k.last = k.count+1, at.version
	}
}

// dependsOn reports whether the summary would differ without the records before an offset.
func (s *summary) dependsOn(p int, before record.Offset) bool {
	t, k := s.truncation, &s.keyless[p]
	return t != nil && int(t.partition) == p && t.offset < before || k.count > 0 && k.first < before
}

// surviving removes the records that were truncated beyond doubt, or are before their partition's start.
func (s *summary) surviving(e entry, extents []extent) entry {
	return slices.DeleteFunc(e, func(c change) bool {
		return c.Offset < extents[c.partition].start ||
			s.truncation != nil && s.truncates(c.order()) && !c.order().Disputes(s.truncation.version)
	})
}
