package queue

import (
	"iter"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
)

// pageNotes is the maximum number of notes in a page. Two adjacent pages are never both a quarter full or less, so a few
// long-pending records need few rows, however far apart they are.
const pageNotes = 512

// ledger is a list of notes in offset order.
type ledger struct {
	pageTable *pageTable
	kind      byte
	pages     []*page // none is empty
	count     int
}

// page is a run of notes, and one row.
type page struct {
	ledger *ledger
	id     int
	notes  []*note
}

// pageTable numbers the pages, and tracks which of their rows are dirty. Numbers are reused, so a busy queue writes the same few
// keys.
type pageTable struct {
	slots []slot
	free  []int
	dirty []int
}

type slot struct {
	page         *page
	dirty, saved bool
}

func (b *pageTable) open(l *ledger) *page {
	p := &page{ledger: l, id: len(b.slots)}
	if last := len(b.free) - 1; last >= 0 {
		p.id, b.free = b.free[last], b.free[:last]
	} else {
		b.slots = append(b.slots, slot{})
	}
	b.slots[p.id].page = p
	b.touch(p.id)
	return p
}

func (b *pageTable) close(p *page) {
	b.slots[p.id].page = nil
	b.free = append(b.free, p.id)
	b.touch(p.id)
}

func (b *pageTable) touch(id int) {
	if s := &b.slots[id]; !s.dirty {
		s.dirty, b.dirty = true, append(b.dirty, id)
	}
}

func (l *ledger) first() *note {
	if len(l.pages) == 0 {
		return nil
	}
	return l.pages[0].notes[0]
}

// notes returns all notes in a new slice, so the ledger may change while the caller iterates.
func (l *ledger) notes() []*note { return l.appendFirst(nil, l.count) }

func (l *ledger) appendFirst(to []*note, n int) []*note {
	for _, p := range l.pages {
		if n <= 0 {
			break
		}
		to = append(to, p.notes[:min(n, len(p.notes))]...)
		n -= len(p.notes)
	}
	return to
}

// pageOf returns the index of the page where an offset is or belongs.
func (l *ledger) pageOf(offset record.Offset) int {
	return sort.Search(len(l.pages)-1, func(i int) bool { return l.pages[i+1].notes[0].offset > offset })
}

// search returns the index where an offset is or belongs. Most are at one of the ends.
func (p *page) search(offset record.Offset) int {
	switch {
	case offset <= p.notes[0].offset:
		return 0
	case offset > p.notes[len(p.notes)-1].offset:
		return len(p.notes)
	}
	return sort.Search(len(p.notes), func(i int) bool { return p.notes[i].offset >= offset })
}

func (l *ledger) find(offset record.Offset) *note {
	if len(l.pages) == 0 {
		return nil
	}
	p := l.pages[l.pageOf(offset)]
	if i := p.search(offset); i < len(p.notes) && p.notes[i].offset == offset {
		return p.notes[i]
	}
	return nil
}

func (l *ledger) insert(n *note) {
	l.count++
	if len(l.pages) == 0 {
		l.addPage(0, n)
		return
	}
	at := l.pageOf(n.offset)
	p := l.pages[at]
	i := p.search(n.offset)
	if i == pageNotes && at == len(l.pages)-1 {
		l.addPage(at+1, n)
		return
	}
	p.notes, n.page = slices.Insert(p.notes, i, n), p
	l.pageTable.touch(p.id)
	if len(p.notes) > pageNotes {
		l.addPage(at+1, p.notes[pageNotes/2:]...)
		p.notes = slices.Delete(p.notes, pageNotes/2, len(p.notes))
	}
}

func (l *ledger) addPage(at int, notes ...*note) {
	p := l.pageTable.open(l)
	p.adopt(notes)
	l.pages = slices.Insert(l.pages, at, p)
}

func (p *page) adopt(notes []*note) {
	for _, n := range notes {
		n.page = p
	}
	p.notes = append(p.notes, notes...)
}

func (l *ledger) remove(n *note) {
	p := n.page
	l.count--
	l.pageTable.touch(p.id)
	if len(p.notes) == 1 {
		at := l.pageOf(n.offset)
		l.dropPage(at)
		l.join(at - 1)
		return
	}
	if i := p.search(n.offset); i == 0 {
		p.notes[0], p.notes = nil, p.notes[1:]
	} else {
		p.notes = slices.Delete(p.notes, i, i+1)
	}
	if len(p.notes) <= pageNotes/4 && len(l.pages) > 1 {
		at := l.pageOf(p.notes[0].offset)
		l.join(at)
		l.join(at - 1)
	}
}

// join merges the page at an index with the next, if both are small.
func (l *ledger) join(at int) {
	if at < 0 || at+1 >= len(l.pages) || len(l.pages[at].notes)+len(l.pages[at+1].notes) > pageNotes/2 {
		return
	}
	l.pages[at].adopt(l.pages[at+1].notes)
	l.pageTable.touch(l.pages[at].id)
	l.dropPage(at + 1)
}

func (l *ledger) dropPage(at int) {
	l.pageTable.close(l.pages[at])
	l.pages = slices.Delete(l.pages, at, at+1)
}

// push is insert for a note after all others, which the given number will follow.
func (l *ledger) push(n *note, following int) {
	l.count++
	last := len(l.pages) - 1
	if last < 0 || len(l.pages[last].notes) == pageNotes {
		l.addPage(last+1, n)
		return
	}
	p := l.pages[last]
	p.notes, n.page = append(slices.Grow(p.notes, min(1+following, pageNotes-len(p.notes))), n), p
	l.pageTable.touch(p.id)
}

// between yields the notes of a range. The ledger must not change meanwhile.
func (l *ledger) between(r Range) iter.Seq[*note] {
	return func(yield func(*note) bool) {
		for _, p := range l.pages[l.pageOf(r.From):] {
			for _, n := range p.notes[p.search(r.From):] {
				if n.offset >= r.To || !yield(n) {
					return
				}
			}
		}
	}
}

// removeRange removes the notes of a range, a page at a time.
func (l *ledger) removeRange(r Range) {
	first := l.pageOf(r.From)
	at := first
	for at < len(l.pages) && l.pages[at].notes[0].offset < r.To {
		p := l.pages[at]
		from, to := p.search(r.From), p.search(r.To)
		l.count -= to - from
		if to-from == len(p.notes) {
			l.dropPage(at)
			continue
		}
		p.notes = slices.Delete(p.notes, from, to)
		l.pageTable.touch(p.id)
		at++
	}
	for ; at >= first; at-- {
		l.join(at - 1)
	}
}
