package operator

import (
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// A multiset is a B+ tree whose pages are values of the store, under the key: group, number of the multiset, number of
// the page. A leaf has an entry for each distinct row, with the row's count. An inner page has an entry for each child.
// Page 0 is always the root, so that nothing has to point to it. page.go has the format.
//
// add descends to a leaf, changes one entry there, and writes that leaf. A page that has become overfull gives its upper
// half to a new page, and one that has become empty is deleted. Only then is its parent written too.
//
// Example: a page has room for 32 entries, and the rows k01 to k32 are in page 0. Adding k33 gives:
//
//	page 0 (height 1)  no bound → page 2, "k17" → page 1
//	page 2 (leaf)      k01 … k16
//	page 1 (leaf)      k17 … k33
//
// Adding k05 again raises its count to 2, and writes only page 2. Removing k17 to k33 deletes page 1, and leaves a root
// with one child.
//
// Special cases:
//   - Pages are never merged, and a tree loses height only by becoming empty. Then no key of it is left in the store.
//   - The root has the counter for page numbers. So it is written after every split, even if its entries are the same.
//   - A new row that fits into its leaf is spliced into the stored bytes, which saves decoding and encoding the page.
//   - A missing root is an empty multiset. Any other page that is missing, malformed or of the wrong height fails the
//     task with row.ErrDamaged. Heights must fall by one, so that damaged pages cannot make a walk go round in circles.

// multiset is a sorted multiset of rows. A small one costs a single point read, and a row may be longer than a store's key.
//
// The struct holds only buffers; open points it to one stored multiset after another.
type multiset struct {
	t       *Task
	prefix  []byte
	path    []*pathPage // from the root down
	changed []byte      // a page that is written without being decoded
}

// pathPage is a page on the way to an entry.
type pathPage struct {
	page
	number int64 // 0 for the root
	at     int   // the entry that the way goes through
}

// open selects one of a group's multisets.
func (m *multiset) open(t *Task, group []byte, number int) *multiset {
	m.t = t
	m.prefix = binary.AppendUvarint(append(m.prefix[:0], group...), uint64(number))
	m.prefix = slices.Grow(m.prefix, binary.MaxVarintLen64) // so that pageKey does not allocate
	return m
}

// pageKey returns a key that is valid until the next call.
func (m *multiset) pageKey(number int64) []byte {
	return binary.AppendUvarint(m.prefix, uint64(number))
}

func (m *multiset) empty() bool {
	_, _, ok := m.t.Get(m.pageKey(0))
	return !ok
}

// load reads a page into the path. A page that is missing or damaged reads as an empty leaf.
func (m *multiset) load(depth int, number int64) *pathPage {
	stored, _, ok := m.t.Get(m.pageKey(number))
	return m.decode(depth, number, stored, ok)
}

// decode is load for a page that has been read.
func (m *multiset) decode(depth int, number int64, stored []byte, exists bool) *pathPage {
	if depth == len(m.path) {
		m.path = append(m.path, &pathPage{})
	}
	s := m.path[depth]
	s.number = number
	if exists && s.decode(stored) {
		if fitsParent := depth == 0 || s.height == m.path[depth-1].height-1; fitsParent {
			return s
		}
	}
	// The full pages of a log have the depth 0 too; see eachInLog.
	if isMissingRoot := !exists && depth == 0 && number == 0; !isMissingRoot {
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

// add changes the count of e's row by delta; a positive delta also sets its matches and its time. It returns the matches
// that the row had, and false if there is no such row to remove.
func (m *multiset) add(e entry, delta int64) (matches int64, ok bool) {
	e.count = delta
	var s *pathPage
	var number int64
	var found bool
	depth := 0
	for {
		stored, _, exists := m.t.Get(m.pageKey(number))
		mayBeLeaf := depth == 0 || s.height == 1 // s is still the parent
		if delta > 0 && mayBeLeaf && m.insert(number, stored, e) {
			return 0, true
		}
		s = m.decode(depth, number, stored, exists)
		s.at, found = s.search(e.key)
		if s.height == 0 {
			break
		}
		number = s.entries[s.at].count // of an inner page: the child
		depth++
	}
	if !found {
		if delta < 0 {
			return 0, false
		}
		s.entries = slices.Insert(s.entries, s.at, entry{key: e.key, rowAt: e.rowAt})
	}
	stored := &s.entries[s.at]
	matches = stored.matches
	if delta > 0 {
		stored.matches = e.matches
		stored.timeMs = e.timeMs
	}
	stored.count += delta
	if stored.count <= 0 {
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
		s := m.path[depth]
		parent := m.path[depth-1]
		children := len(parent.entries)
		if len(s.entries) == 0 {
			parent.entries = slices.Delete(parent.entries, parent.at, parent.at+1)
		} else if s.overfull() {
			parent.entries = slices.Insert(parent.entries, parent.at+1, m.allocate(s.split()))
		}
		m.save(s.number, &s.page)
		if len(parent.entries) == children {
			break
		}
	}
	if rootChanged := depth == 0 || root.lastPage != lastPage; !rootChanged {
		return
	}
	if root.overfull() { // it must stay page 0, so both halves move to new pages
		upper := m.allocate(root.split())
		lower := m.allocate(page{height: root.height, entries: root.entries}, nil)
		root.height++
		root.entries = append(root.entries[:0], lower, upper)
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

// walk is each for the subtree of a page. With direction 1 it ascends from the key from, and with -1 it descends from
// the entry before that key. A nil from covers all entries. emptied says that the page has no entry left.
func (m *multiset) walk(depth int, number int64, from []byte, direction int, visit func(*entry) bool) (more, emptied bool) {
	s := m.load(depth, number)
	at := 0
	if from != nil {
		at, _ = s.search(from)
		if direction < 0 && s.height == 0 { // in an inner page, the child that has from may also have lower keys
			at--
		}
	} else if direction < 0 {
		at = len(s.entries) - 1
	}
	changed := false
	for more = true; more && at >= 0 && at < len(s.entries); at += direction {
		e := &s.entries[at]
		oldCount := e.count
		oldMatches := e.matches
		if s.height == 0 {
			more = visit(e) && m.t.Err == nil
		} else if more, emptied = m.walk(depth+1, e.count, from, direction, visit); emptied {
			e.count = 0 // no child has that number, so it marks the entry for removal as in a leaf
		}
		changed = changed || e.count != oldCount || e.matches != oldMatches
		from = nil // the further children are walked as a whole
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

// update applies a change. It skips and counts the retraction of a row that has expired.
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
