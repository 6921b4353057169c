package index

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Has reports whether the stream has a record at an offset. It never reads the cache.
func (x *Index) Has(o record.Offset) bool {
	b := x.blockOf(o)
	return b != nil && b.has(o)
}

// Get returns the record at an offset, if the stream has it.
func (x *Index) Get(o record.Offset) (Entry, bool) {
	b, facts, f := x.find(o)
	if f == nil {
		return Entry{}, false
	}
	return facts.entry(b.base, f), true
}

// Next returns the first record from an offset on that passes a filter.
func (x *Index) Next(filter *Filter, from record.Offset) (e Entry, ok bool) {
	if filter == nil {
		return x.Get(x.liveFrom(from))
	}
	filter.on(x)
	from = max(from, 0)
	if from < filter.from || from > filter.to {
		filter.from, filter.to = from, from
	}
	x.scan(filter, filter.to, x.end, func(b *block, facts *facts, f *fact) bool {
		e, ok = facts.entry(b.base, f), true
		return false
	})
	if ok {
		filter.to = e.Offset
	} else {
		filter.to = max(filter.to, x.end)
	}
	return e, ok
}

// Count is how many records from an offset on pass a filter.
func (x *Index) Count(filter *Filter, from record.Offset) (n int64) {
	from = max(from, x.first)
	if filter == nil {
		return x.countFrom(from)
	}
	if !x.subjects.blind && (filter.wild == nil || int64(len(x.subjects.named)) <= int64(x.end-from)) {
		exact := true
		for s := range x.subjects.matching(filter) {
			if max(s.first, x.first) >= from {
				n += s.count
			} else if s.last >= from {
				exact = false
				break
			}
		}
		if exact {
			return n
		}
	}
	n = 0
	x.scan(filter, from, x.end, func(*block, *facts, *fact) bool {
		n++
		return true
	})
	return n
}

func (x *Index) countFrom(from record.Offset) (n int64) {
	if from == x.first {
		return x.records
	}
	for _, b := range x.blocks[x.blockFrom(from):] {
		if b.base >= from {
			n += int64(b.count)
		} else {
			n += int64(b.live.countFrom(int(from - b.base)))
		}
	}
	return n
}

// Last returns the offset of the newest record that passes a filter.
func (x *Index) Last(filter *Filter) (record.Offset, bool) {
	if filter == nil || x.subjects.blind {
		return x.lastBefore(filter, x.end, nil)
	}
	last := record.Offset(-1)
	for s := range x.subjects.matching(filter) {
		if s.last > last {
			last = max(last, x.newestOf(s))
		}
	}
	return max(last, 0), last >= 0
}

// FirstAt returns the offset of the first record whose timestamp is not before t, End where there is none.
func (x *Index) FirstAt(t time.Time) record.Offset {
	ms := t.Add(time.Millisecond - 1).UnixMilli()
	for _, b := range x.blocks {
		if b.maxMs < ms {
			continue
		}
		facts := x.factsOf(b)
		if facts == nil {
			break
		}
		for i := range facts.list {
			if o := b.base + record.Offset(facts.list[i].at); facts.list[i].ms >= ms && b.has(o) {
				return o
			}
		}
	}
	return x.end
}

// Removed lists the lowest offsets between First and End at which the stream has no record, at most limit.
func (x *Index) Removed(limit int) (offsets []record.Offset) {
	o := x.first
	list := func(to record.Offset) {
		for ; o < to && len(offsets) < limit; o++ {
			offsets = append(offsets, o)
		}
	}
	for _, b := range x.blocks {
		if len(offsets) >= limit {
			break
		}
		if b.count == blockOffsets {
			list(b.base)
			o = b.base + blockOffsets
			continue
		}
		for at := b.live.next(0); at < blockOffsets; at = b.live.next(at + 1) {
			list(b.base + record.Offset(at))
			o++
		}
	}
	list(x.end)
	return offsets
}

// find returns the metadata of a record of the stream, or nils.
func (x *Index) find(o record.Offset) (*block, *facts, *fact) {
	b := x.blockOf(o)
	if b == nil || !b.has(o) {
		return nil, nil, nil
	}
	facts := x.factsOf(b)
	if facts == nil {
		return nil, nil, nil
	}
	return b, facts, &facts.list[facts.from(int(o-b.base))]
}

// liveFrom returns the first offset from o on that has a record, or End.
func (x *Index) liveFrom(o record.Offset) record.Offset {
	for _, b := range x.blocks[x.blockFrom(o):] {
		if at := b.live.next(int(max(o, b.base) - b.base)); at < blockOffsets {
			return b.base + record.Offset(at)
		}
	}
	return x.end
}

// visitor is called for a record, which it may remove, and returns whether to continue.
type visitor func(*block, *facts, *fact) bool

// sweep is scan from the first record on.
func (x *Index) sweep(filter *Filter, to record.Offset, visit visitor) {
	x.scan(filter, x.first, to, visit)
}

// scan visits the records in [from, to) that match a filter. Beyond the first block it narrows the search with the subject
// summaries: at once for literals, otherwise once the blocks have cost as much as iterating over all subjects.
func (x *Index) scan(filter *Filter, from, to record.Offset, visit visitor) {
	filter.on(x)
	var hashes []uint64
	narrowed := filter == nil || x.subjects.blind
	for spent := 0; from < to; spent += blockOffsets {
		if !narrowed && spent > 0 && (filter.wild == nil || spent >= len(x.subjects.named)) {
			var lo, hi record.Offset
			lo, hi, hashes = x.subjects.narrow(filter, from)
			from, to, narrowed = max(from, lo), min(to, hi), true
		}
		i := x.blockFrom(from)
		for i < len(x.blocks) && x.blocks[i].base < to && !x.blocks[i].mayHave(hashes) {
			i++
		}
		if i == len(x.blocks) || max(from, x.blocks[i].base) >= to {
			return
		}
		b := x.blocks[i]
		if !x.scanBlock(b, filter, max(from, b.base), to, visit) {
			return
		}
		from = b.base + blockOffsets
	}
}

func (x *Index) scanBlock(b *block, filter *Filter, from, to record.Offset, visit visitor) bool {
	facts := x.factsOf(b)
	if facts == nil {
		return false
	}
	for i := facts.from(int(from - b.base)); i < len(facts.list); i++ {
		f := &facts.list[i]
		o := b.base + record.Offset(f.at)
		if o >= to || b.has(o) && filter.passes(facts, f.slot) && !visit(b, facts, f) {
			return false
		}
	}
	return true
}

// lastBefore returns the newest record before an offset that passes a filter, in the blocks that may have one of hashes.
func (x *Index) lastBefore(filter *Filter, before record.Offset, hashes []uint64) (record.Offset, bool) {
	filter.on(x)
	for i := min(x.blockFrom(before), len(x.blocks)-1); i >= 0; i-- {
		b := x.blocks[i]
		if b.base >= before || !b.mayHave(hashes) {
			continue
		}
		facts := x.factsOf(b)
		if facts == nil {
			break
		}
		for j := len(facts.list) - 1; j >= 0; j-- {
			f := &facts.list[j]
			if o := b.base + record.Offset(f.at); o < before && b.has(o) && filter.passes(facts, f.slot) {
				return o, true
			}
		}
	}
	return 0, false
}
