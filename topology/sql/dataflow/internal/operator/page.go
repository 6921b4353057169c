package operator

import (
	"bytes"
	"encoding/binary"
)

// A page is one node of a multiset's tree, and one value of the store. All its numbers are varints:
//
//	height, lastPage, and then for each entry: the length of its key, the key, rowAt, count, matches, timeMs
//
// Example: a root that is a leaf, and has the key "ab" three times, with a sort key of one byte:
//
//	0 0  2 'a' 'b' 1 3 0 0
//
// Special cases:
//   - Most numbers are below 128, and so take one byte. decodeSmall and skipEntry test several high bits at once, and
//     leave all other entries to the general code.
//   - Decoded keys point into the page's own buffer, so entries cost no allocation. encode alternates between two
//     buffers, because it reads the keys from one while it writes the other.
//   - An empty page is deleted instead of stored, so a stored one without entries is damaged.
//   - A key may be larger than pageBytes. So a leaf with one entry, or an inner page with up to three, is never split.

// entry is a distinct row of a multiset. In an inner page, key is the lower bound of a child, and count is the child's page number.
type entry struct {
	key     []byte // the sort key, then the packed row
	rowAt   int    // where the row starts
	count   int64
	matches int64 // in a join: how many rows of the other side match
	timeMs  int64 // when it was last added, if state expires
}

func (e *entry) packed() string  { return string(e.key[e.rowAt:]) }
func (e *entry) sortKey() []byte { return e.key[:e.rowAt] }

// page is a decoded page.
type page struct {
	height   int64 // 0 for a leaf
	lastPage int64 // of the root: the highest page number that has been used
	entries  []entry
	// buf is the stored form, and holds the keys. spare is the previous one, into which the bounds from a split still point.
	buf, spare []byte
}

// encode returns the stored form, and must follow every change.
func (p *page) encode() []byte {
	dst := appendHeader(p.spare[:0], p.height, p.lastPage)
	for i := range p.entries {
		dst = p.entries[i].moveTo(dst)
	}
	p.spare = p.buf
	p.buf = dst
	return dst
}

func appendHeader(dst []byte, height, lastPage int64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(height)), uint64(lastPage))
}

// moveTo appends the stored form, and points the key to it.
func (e *entry) moveTo(dst []byte) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(e.key))), e.key...)
	e.key = dst[len(dst)-len(e.key):]
	for _, n := range [...]int64{int64(e.rowAt), e.count, e.matches, e.timeMs} {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// placeInLeaf returns the offset at which a key belongs in a stored page, without decoding that. ok is false unless the page is a leaf
// that lacks the key and has room for it.
func placeInLeaf(stored, key []byte) (offset int, ok bool) {
	r := varints{rest: stored}
	if height := r.next(); height != 0 {
		return 0, false
	}
	r.next() // lastPage
	offset = len(stored)
	keyBytes := len(key) // this and entries include the new entry
	entries := 1
	for ; len(r.rest) > 0; entries++ {
		at := len(stored) - len(r.rest)
		other := r.skipEntry()
		keyBytes += len(other)
		if at > offset { // the place is found, and the other entries are only measured
			continue
		}
		if order := bytes.Compare(other, key); order == 0 {
			return 0, false
		} else if order > 0 {
			offset = at
		}
	}
	wellFormed := !r.damaged && entries > 1
	hasRoom := keyBytes <= pageBytes && entries <= pageEntries
	return offset, wellFormed && hasRoom
}

// reset makes the page an empty leaf.
func (p *page) reset() { *p = page{entries: p.entries[:0], buf: p.buf[:0], spare: p.spare} }

// decode copies a stored page, and reports whether it is well formed.
func (p *page) decode(stored []byte) bool {
	if len(p.entries) > 0 && bytes.Equal(p.buf, stored) { // a hot key reads the same page again and again
		return true
	}
	p.buf = append(p.buf[:0], stored...)
	p.entries = p.entries[:0]
	r := varints{rest: p.buf}
	p.height = r.next()
	p.lastPage = r.next()
	for len(r.rest) > 0 {
		r.rest = p.decodeSmall(r.rest)
		if len(r.rest) == 0 {
			break
		}
		size := r.next()
		if size > int64(len(r.rest)) {
			return false
		}
		key := r.rest[:size:size]
		r.rest = r.rest[size:]
		rowAt := r.next()
		if rowAt > size {
			return false
		}
		p.entries = append(p.entries, entry{key: key, rowAt: int(rowAt), count: r.next(), matches: r.next(), timeMs: r.next()})
	}
	return !r.damaged && len(p.entries) > 0
}

// decodeSmall decodes entries for as long as each of their numbers takes one byte, as most do, and returns the rest.
func (p *page) decodeSmall(b []byte) []byte {
	for len(b) > 0 && int(b[0])+5 <= len(b) {
		end := 1 + int(b[0])
		n := b[end : end+4] // rowAt, count, matches, timeMs
		// A rowAt within a short key takes one byte too.
		if small := b[0]|n[1]|n[2]|n[3] < 0x80 && n[0] <= b[0]; !small {
			break
		}
		p.entries = append(p.entries, entry{key: b[1:end:end], rowAt: int(n[0]), count: int64(n[1]), matches: int64(n[2]), timeMs: int64(n[3])})
		b = b[end+4:]
	}
	return b
}

// varints reads numbers that are not negative.
type varints struct {
	rest    []byte
	damaged bool
}

func (r *varints) next() int64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || int64(v) < 0 {
		r.rest = nil
		r.damaged = true
		return 0
	}
	r.rest = r.rest[n:]
	return int64(v)
}

// skipEntry returns the key of the next entry. There must be bytes left.
func (r *varints) skipEntry() (key []byte) {
	b := r.rest
	const highBits = 0x80808080 // of four varints with one byte each
	end := 1 + int(b[0])
	if small := end+4 <= len(b) && (uint32(b[0])|binary.LittleEndian.Uint32(b[end:]))&highBits == 0; small {
		r.rest = b[end+4:]
		return b[1:end]
	}
	size := min(r.next(), int64(len(r.rest))) // too large a size leaves nothing for the other fields
	key = r.rest[:size]
	r.rest = r.rest[size:]
	for range 4 {
		r.next()
	}
	return key
}

// search returns the position of a key in a leaf, or that of its child in an inner page, whose first child has no lower bound.
func (p *page) search(key []byte) (at int, found bool) {
	inner := int(min(p.height, 1)) // 1 skips the first child, and then steps back to the last bound below the key
	lo := inner
	hi := len(p.entries)
	for lo < hi {
		mid := (lo + hi) / 2
		switch order := bytes.Compare(p.entries[mid].key, key); {
		case order == 0:
			return mid, true
		case order < 0:
			lo = mid + 1
		default:
			hi = mid
		}
	}
	return lo - inner, false
}

// A page is split when it exceeds one of these. Each change rewrites a page, also in the changelog.
const (
	pageBytes   = 2048
	pageEntries = 32
)

// overfull leaves an inner page at least two children after a split, so the height stays logarithmic with keys of any size.
func (p *page) overfull() bool {
	if canSplit := len(p.entries) >= 4 || (p.height == 0 && len(p.entries) >= 2); !canSplit {
		return false
	}
	size := 0
	for i := range p.entries {
		size += len(p.entries[i].key)
	}
	return size > pageBytes || len(p.entries) > pageEntries
}

// split moves the upper half to a new page, and returns that with its lower bound. For a leaf that is the shortest
// prefix that separates the halves: "ch" between "carrot" and "cherry". So long rows do not fill the inner pages.
func (p *page) split() (upper page, bound []byte) {
	half := len(p.entries) / 2
	upper = page{height: p.height, entries: p.entries[half:]}
	p.entries = p.entries[:half]
	bound = upper.entries[0].key
	if p.height > 0 {
		return upper, bound
	}
	last := p.entries[half-1].key
	common := 0
	for common < len(last) && common < len(bound)-1 && last[common] == bound[common] {
		common++
	}
	return upper, bound[:min(common+1, len(bound))]
}
