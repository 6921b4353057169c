package index

import (
	"cmp"
	"iter"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// SubjectsErr is nil as long as the index counts subjects. Beyond Options.MaxSubjects it does not, until the stream has been
// empty or is rebuilt with fewer: then MaxPerSubject is not applied, Subject finds nothing, and this is the error of what needs
// them, a fault.PolicyViolation. Filters go on working, by reading blocks.
func (x *Index) SubjectsErr() error {
	if !x.subjects.blind {
		return nil
	}
	return fault.New(fault.PolicyViolation, "the stream has more than %d subjects, or more than %d MiB of them, and they are "+
		"not counted any more", x.options.MaxSubjects, x.maxNameBytes()>>20).
		WithHint("spread the keys over more topics, purge the stream, or give a small node more memory; " +
			"reading in order and queues go on working")
}

// Subject returns how many records a literal subject has, and the offset of the newest.
func (x *Index) Subject(subject string) (records int64, last record.Offset) {
	s := x.subjects.named[clipped(subject)]
	if s == nil || s.count == 0 {
		return 0, 0
	}
	return s.count, max(0, x.newestOf(s))
}

// OldestBytes returns the StoredBytes of the oldest record of a literal subject, which goes first at MaxPerSubject; 0 for none.
func (x *Index) OldestBytes(subject string) int64 {
	s := x.subjects.named[clipped(subject)]
	if s == nil || s.count == 0 {
		return 0
	}
	h, _ := x.oldestOf(s)
	return h.stored
}

// LastPerSubject returns the offset of the newest record of each subject that passes a filter, ascending. Error: SubjectsErr.
func (x *Index) LastPerSubject(filter *Filter) ([]record.Offset, error) {
	var offsets []record.Offset
	for s := range x.subjects.matching(filter) {
		offsets = append(offsets, max(0, x.newestOf(s)))
	}
	slices.Sort(offsets)
	return offsets, x.SubjectsErr()
}

// SubjectCount is how many records a subject has.
type SubjectCount struct {
	Subject string
	Records int64
}

// Subjects returns a page of the subjects that pass a filter, in the order of their bytes, and how many pass. Error: SubjectsErr.
func (x *Index) Subjects(filter *Filter, skip, limit int) (page []SubjectCount, matching int, err error) {
	all := slices.SortedFunc(x.subjects.matching(filter), func(a, b *subject) int { return cmp.Compare(a.name, b.name) })
	rest := all[min(max(skip, 0), len(all)):]
	for _, s := range rest[:min(max(limit, 0), len(rest))] {
		page = append(page, SubjectCount{s.name, s.count})
	}
	return page, len(all), x.SubjectsErr()
}

const (
	maxOwn    = 128     // records that one subject tracks without reading a block
	maxOwned  = 8 << 20 // the same for all subjects together, beyond two for each
	maxHashes = 64      // subjects for which it pays to check the summary of each block
)

// maxNameBytes bounds all subjects together.
func (x *Index) maxNameBytes() int { return min(128*x.options.MaxSubjects, 1<<30) }

// subjects has a summary of each subject that has records, or is in the open block.
type subjects struct {
	named     map[string]*subject
	live      int // that have records
	nameBytes int
	owned     int
	blind     bool // there were too many: named is empty
}

type subject struct {
	name  string
	count int64

	// Both were offsets of its records, and no record lies outside them. They are made exact on demand.
	first, last record.Offset

	// own are its oldest records, so that MaxPerSubject reads no blocks: keys are written in any order.
	own []held

	in   record.Offset // the end of the last block that it was put into,
	slot uint16        // and its index among the names there

	lapsed bool // its only record, at last, waits for a marker
}

// held is a record and its StoredBytes.
type held struct {
	offset record.Offset
	stored int64
}

// subjectFor returns the summary for a record that is added. Where subjects are not counted, the summary is not stored.
func (x *Index) subjectFor(name []byte) *subject {
	t := &x.subjects
	if s := t.named[string(name)]; s != nil {
		return s
	}
	switch {
	case t.blind && x.records == 0:
		*t = subjects{named: map[string]*subject{}}
	case !t.blind && (t.live >= x.options.MaxSubjects || t.nameBytes >= x.maxNameBytes()):
		*t = subjects{blind: true}
		for _, b := range x.blocks {
			if b.facts != nil {
				clear(b.subjects)
			}
		}
	}
	s := &subject{name: string(name)}
	if !t.blind {
		t.named[s.name] = s
		t.nameBytes += len(name)
	}
	return s
}

// subjectIn returns the summary for a record of the stream, nil where subjects are not counted.
func (x *Index) subjectIn(facts *facts, slot uint16) *subject {
	if x.subjects.blind {
		return nil
	}
	if s := facts.subjects[slot]; s == nil || s.count == 0 {
		facts.subjects[slot] = x.subjects.named[facts.names[slot]]
	}
	return facts.subjects[slot]
}

func (t *subjects) enter(s *subject, h held, own bool) {
	if t.blind {
		return
	}
	if s.count == 0 {
		s.first = h.offset
		t.live++
	}
	if own && int64(len(s.own)) == s.count {
		t.own(s, h)
	}
	s.count++
	s.last = h.offset
}

// own adds a record to the subject's own list, if there is room.
func (t *subjects) own(s *subject, h held) bool {
	if len(s.own) >= maxOwn || len(s.own) >= 2 && t.owned >= maxOwned {
		return false
	}
	s.own = append(s.own, h)
	t.owned++
	return true
}

func (t *subjects) leave(s *subject, o record.Offset, open *block) {
	for i := 0; i < len(s.own) && s.own[i].offset <= o; i++ {
		if s.own[i].offset == o {
			s.own = slices.Delete(s.own, i, i+1)
			t.owned--
			if i == 0 {
				s.first = o
			}
			break
		}
	}
	s.count--
	if s.count > 0 {
		return
	}
	t.live--
	// The subjects of a work queue are emptied all the time: they stay until the block is full.
	if open == nil || s.in != open.base+blockOffsets {
		t.release(s)
	}
}

func (t *subjects) release(s *subject) {
	if s != nil && s.count == 0 && t.named[s.name] == s {
		delete(t.named, s.name)
		t.nameBytes -= len(s.name)
	}
}

// matching yields the subjects with records that pass a filter, in any order.
func (t *subjects) matching(filter *Filter) iter.Seq[*subject] {
	return func(yield func(*subject) bool) {
		if filter != nil && filter.wild == nil {
			for name := range filter.literals {
				if s := t.named[name]; s != nil && s.count > 0 && !yield(s) {
					return
				}
			}
			return
		}
		for name, s := range t.named {
			if s.count > 0 && filter.Match(name) && !yield(s) {
				return
			}
		}
	}
}

// narrow returns the offset range of the records from an offset on that match a filter, and the hashes of their subjects if these
// are few.
func (t *subjects) narrow(filter *Filter, from record.Offset) (lo, hi record.Offset, hashes []uint64) {
	lo = nowhere
	for s := range t.matching(filter) {
		if s.last >= from {
			lo, hi = min(lo, s.first), max(hi, s.last+1)
			if len(hashes) <= maxHashes {
				hashes = append(hashes, hashOf(s.name))
			}
		}
	}
	if len(hashes) > maxHashes {
		hashes = nil
	}
	return lo, hi, hashes
}

func (t *subjects) anyAbove(most int64) bool {
	for _, s := range t.named {
		if s.count > most {
			return true
		}
	}
	return false
}

// only is the filter of one subject.
func only(name string) *Filter { return &Filter{literals: map[string]struct{}{name: {}}} }

// oldestOf returns the oldest record of a subject that has some; false only with Err. It also notes the subject's other records
// in the same block.
func (x *Index) oldestOf(s *subject) (held, bool) {
	if len(s.own) == 0 {
		var in *block
		x.scan(only(s.name), max(s.first, x.first), s.last+1, func(b *block, _ *facts, f *fact) bool {
			in = cmp.Or(in, b)
			return in == b && x.subjects.own(s, held{b.base + record.Offset(f.at), f.stored(s.name)})
		})
	}
	if len(s.own) == 0 {
		return held{}, false
	}
	s.first = s.own[0].offset
	return s.own[0], true
}

// newestOf returns the offset of the newest record of a subject that has some; -1 only with Err.
func (x *Index) newestOf(s *subject) record.Offset {
	switch {
	case int64(len(s.own)) == s.count:
		s.last = s.own[len(s.own)-1].offset
	case !x.Has(s.last):
		o, ok := x.lastBefore(only(s.name), s.last, []uint64{hashOf(s.name)})
		if !ok {
			return -1
		}
		s.last = o
	}
	return s.last
}
