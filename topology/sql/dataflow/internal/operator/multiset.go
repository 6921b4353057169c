package operator

import (
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// multiset is a sorted multiset of rows, stored as a B+ tree with one value for each page. So a small one costs a single point read,
// and a row may be longer than a store's key. Pages are deleted when they are empty, and not merged before.
//
// The struct holds only buffers; open points it to one stored multiset after another.
type multiset struct {
	t       *Task
	prefix  []byte
	path    []*step // from the root down
	changed []byte  // a page that is written without being decoded
}

// step is a page on the way to an entry.
type step struct {
	page
	number int64 // 0 for the root
	at     int
}

// open selects one of a group's multisets.
func (m *multiset) open(t *Task, group []byte, number int) *multiset {
	m.t, m.prefix = t, binary.AppendUvarint(append(m.prefix[:0], group...), uint64(number))
	m.prefix = slices.Grow(m.prefix, binary.MaxVarintLen64)
	return m
}

func (m *multiset) pageKey(number int64) []byte {
	return binary.AppendUvarint(m.prefix, uint64(number))
}

func (m *multiset) empty() bool {
	_, _, ok := m.t.Get(m.pageKey(0))
	return !ok
}

// load reads a page into the path. A page that is missing or damaged reads as an empty leaf.
func (m *multiset) load(depth int, number int64) *step {
	stored, _, ok := m.t.Get(m.pageKey(number))
	return m.decode(depth, number, stored, ok)
}

func (m *multiset) decode(depth int, number int64, stored []byte, ok bool) *step {
	if depth == len(m.path) {
		m.path = append(m.path, &step{})
	}
	s := m.path[depth]
	s.number = number
	if ok && s.decode(stored) && (depth == 0 || s.height == m.path[depth-1].height-1) {
		return s
	}
	if ok || depth > 0 || number > 0 {
		m.t.Fail(row.ErrDamaged)
	}
	s.reset()
	return s
}

func (m *multiset) save(number int64, p *page) {
	if len(p.entries) == 0 {
		m.t.Delete(m.pageKey(number))
		return
	}
	m.t.Put(m.pageKey(number), p.encode())
}

// add changes the count of e's row by delta; a positive delta also sets its matches. It returns the matches that the row had, and
// false if there is no such row to remove.
func (m *multiset) add(e entry, delta int64) (matches int64, ok bool) {
	var s *step
	depth := 0
	for number := int64(0); ; depth, number = depth+1, s.entries[s.at].count {
		stored, _, exists := m.t.Get(m.pageKey(number))
		if e.count = delta; delta > 0 && (depth == 0 || s.height == 1) && m.insert(number, stored, e) {
			return 0, true
		}
		s = m.decode(depth, number, stored, exists)
		if s.at, ok = s.search(e.key); s.height == 0 {
			break
		}
	}
	if !ok && delta < 0 {
		return 0, false
	}
	if !ok {
		s.entries = slices.Insert(s.entries, s.at, entry{key: e.key, rowAt: e.rowAt})
	}
	stored := &s.entries[s.at]
	matches = stored.matches
	if delta > 0 {
		stored.matches, stored.timeMs = e.matches, e.timeMs
	}
	if stored.count += delta; stored.count <= 0 {
		s.entries = slices.Delete(s.entries, s.at, s.at+1)
	}
	m.savePath(depth)
	return matches, true
}

// insert is the usual case of add, in which a leaf has room for a new row. It reports whether that applies.
func (m *multiset) insert(number int64, stored []byte, e entry) bool {
	at, ok := placeInLeaf(stored, e.key)
	if ok {
		m.changed = append(e.moveTo(append(m.changed[:0], stored[:at]...)), stored[at:]...)
		m.t.Put(m.pageKey(number), m.changed)
	}
	return ok
}

// savePath writes the changed page at depth, and its ancestors as far as they gain or lose a child.
func (m *multiset) savePath(depth int) {
	root := m.path[0]
	lastPage := root.lastPage
	for ; depth > 0; depth-- {
		s, parent := m.path[depth], m.path[depth-1]
		children := len(parent.entries)
		if len(s.entries) == 0 {
			parent.entries = slices.Delete(parent.entries, parent.at, parent.at+1)
		} else if s.overfull() {
			parent.entries = slices.Insert(parent.entries, parent.at+1, m.allocate(s.split()))
		}
		if m.save(s.number, &s.page); len(parent.entries) == children {
			break
		}
	}
	if depth > 0 && root.lastPage == lastPage {
		return
	}
	if root.overfull() {
		upper := m.allocate(root.split())
		lower := m.allocate(page{height: root.height, entries: root.entries}, nil)
		root.height, root.entries = root.height+1, append(root.entries[:0], lower, upper)
	}
	m.save(0, &root.page)
}

// allocate stores a new page, and returns the entry for its parent.
func (m *multiset) allocate(p page, bound []byte) entry {
	root := m.path[0]
	root.lastPage++
	m.save(root.lastPage, &p)
	return entry{key: bound, count: root.lastPage}
}

// each visits the entries in order until visit returns false. visit may change an entry's count and matches; a count of 0 removes
// it. It must neither retain the entry nor use m.
func (m *multiset) each(visit func(*entry) bool) { m.walk(0, 0, nil, 1, visit) }

// walk is each for the subtree of a page. With direction 1 it starts at the key from, and with -1 before it; nil means at the end.
func (m *multiset) walk(depth int, number int64, from []byte, direction int, visit func(*entry) bool) (more, emptied bool) {
	s, at, changed := m.load(depth, number), 0, false
	if from != nil {
		if at, _ = s.search(from); direction < 0 && s.height == 0 {
			at--
		}
	} else if direction < 0 {
		at = len(s.entries) - 1
	}
	for more = true; more && at >= 0 && at < len(s.entries); at, from = at+direction, nil {
		e := &s.entries[at]
		count, matches := e.count, e.matches
		if s.height == 0 {
			more = visit(e) && m.t.Err == nil
		} else if more, emptied = m.walk(depth+1, e.count, from, direction, visit); emptied {
			e.count = 0
		}
		changed = changed || e.count != count || e.matches != matches
	}
	if changed {
		s.entries = slices.DeleteFunc(s.entries, func(e entry) bool { return e.count == 0 })
		m.save(number, &s.page)
	}
	return more, len(s.entries) == 0
}

// sortedRows keeps the rows of each group in an order.
type sortedRows struct {
	multiset
	scratch entry
}

func (s *sortedRows) update(t *Task, group []byte, o Order, c Change) {
	s.open(t, group, 0)
	if c.Old != nil {
		s.scratch = o.entry(s.scratch.key, c.Old, c.Old)
		if _, ok := s.add(s.scratch, -1); !ok {
			t.Skip(WhyUnknown)
		}
	}
	if c.New != nil {
		s.scratch = o.entry(s.scratch.key, c.New, c.New)
		s.add(s.scratch, 1)
	}
}
