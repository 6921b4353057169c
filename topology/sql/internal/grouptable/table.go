package grouptable

import (
	"math/bits"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// The table uses open addressing with linear probing, and is at most half full. A slot has only a key's hash and the
// number of its group, so growing reads no key, and a probe reads one only if the hashes are equal. Groups are never
// removed singly, so a free slot ends a probe.
//
// The groups are in blocks that never move. Each has one value for its key, and then its own. With a Width of 3, a
// group takes 4 values, and shift is 6:
//
//	block 0     group 0
//	block 1     groups 64, 1, 2, …, 63
//	block 2     groups 128, 65, 66, …, 127
//
// Special cases:
//   - Block 0 has one group, because many tables never get a second. So the block of a group is its number divided by
//     64 and rounded up. Its place there is the remainder, which puts the last group of a block first.
//   - Short keys share a buffer, which saves an allocation for each. A new buffer's size follows the number of groups,
//     so that a small table stays small.

const (
	blockValues  = 256 // that are allocated together, unless one group has more
	keyRoomBytes = 8 << 10
	valueBytes   = 32
	slotBytes    = 32 // for each group, at the lowest load
)

// Table numbers keys from 0 in the order of their insertion, and has a row of values for each. It is not safe for concurrent use.
type Table struct {
	Width int // of each group's values; it must not change after the first Insert

	slots  []slot
	blocks []row.Row // for each group, its key and then its values
	shift  int       // the first block has one group, and the others have 1 << shift
	count  int
	keys   *strings.Builder
}

type slot struct {
	hash  uint32
	group uint32 // its number plus 1; 0: the slot is free
}

// Len returns the number of groups.
func (t *Table) Len() int { return t.count }

// GroupBytes returns the memory of a group with this key, apart from the texts of its values.
func (t *Table) GroupBytes(key Key) int { return slotBytes + len(key.bytes) + valueBytes*(1+t.Width) }

// Key returns the key of a group.
func (t *Table) Key(group int) string { return t.entry(group)[0].Text }

// Values returns the values of a group, which the caller may change. They never move.
func (t *Table) Values(group int) row.Row { return t.entry(group)[1:] }

// entry returns the key and the values of a group.
func (t *Table) entry(group int) row.Row {
	mask := 1<<t.shift - 1
	width := 1 + t.Width
	at := group & mask * width
	return t.blocks[(group+mask)>>t.shift][at : at+width : at+width]
}

// Find returns the group of a key.
func (t *Table) Find(key Key) (group int, ok bool) {
	if t.count == 0 {
		return 0, false
	}
	mask := uint32(len(t.slots) - 1)
	for at := key.hash & mask; t.slots[at].group != 0; at = (at + 1) & mask {
		if s := t.slots[at]; s.hash == key.hash && t.Key(int(s.group-1)) == string(key.bytes) {
			return int(s.group - 1), true
		}
	}
	return 0, false
}

// Insert adds a group of NULLs for a key that has none. It copies the key.
func (t *Table) Insert(key Key) (group int) {
	if 2*t.count >= len(t.slots) {
		t.grow()
	}
	if width := 1 + t.Width; t.count == 0 {
		t.blocks = []row.Row{make(row.Row, width)}
		t.shift = bits.Len(uint(blockValues / width / 2)) // the largest power of two of groups that fits blockValues, or one group
	} else if blocksAreFull := (t.count-1)>>t.shift == len(t.blocks)-1; blocksAreFull {
		t.blocks = append(t.blocks, make(row.Row, width<<t.shift))
	}
	group = t.count
	t.count++
	t.entry(group)[0].Text = t.keep(key.bytes)
	t.place(slot{key.hash, uint32(t.count)})
	return group
}

// Reset removes all groups, and frees their memory.
func (t *Table) Reset() { *t = Table{Width: t.Width} }

func (t *Table) grow() {
	old := t.slots
	t.slots = make([]slot, max(2*len(old), 8))
	for _, s := range old {
		if s.group != 0 {
			t.place(s)
		}
	}
}

// place puts s into the first free slot from that of its hash.
func (t *Table) place(s slot) {
	mask := uint32(len(t.slots) - 1)
	at := s.hash & mask
	for t.slots[at].group != 0 {
		at = (at + 1) & mask
	}
	t.slots[at] = s
}

// keep copies short keys next to each other.
func (t *Table) keep(key []byte) string {
	if len(key) > keyRoomBytes/16 {
		return string(key)
	}
	if t.keys == nil || t.keys.Cap()-t.keys.Len() < len(key) {
		t.keys = new(strings.Builder) // growing the old one would copy keys that still refer to it
		t.keys.Grow(min(t.count*len(key), keyRoomBytes))
	}
	t.keys.Write(key)
	return t.keys.String()[t.keys.Len()-len(key):]
}
