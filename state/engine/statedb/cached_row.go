package statedb

import "encoding/binary"

// cachedRow is a row in a segment: size(2) | length of its key(2) | of its value(2) | flags(1) | key | value | padding.
type cachedRow []byte

const (
	flagsAt     = 6
	cacheHeader = 7
)

// The flags of a cached row.
const (
	exists   byte = 1 << iota
	wasRead       // since its segment was last recycled
	dirty         // it has changed since it was last given to Badger
	writing       // Badger has been given it, but readers do not see that version yet
	replaced      // the index no longer leads to it

	unwritten = dirty | writing
)

func existence(ok bool) byte {
	if ok {
		return exists
	}
	return 0
}

func cachedSize(key, value []byte) int {
	return (cacheHeader + len(key) + len(value) + cacheAlign - 1) &^ (cacheAlign - 1)
}

func firstCachedRow(b []byte) cachedRow { return b[:binary.LittleEndian.Uint16(b)] }

// is reports whether the row has any of some flags.
func (r cachedRow) is(flags byte) bool { return r[flagsAt]&flags != 0 }

func (r cachedRow) key() []byte { return r[cacheHeader:][:binary.LittleEndian.Uint16(r[2:])] }

func (r cachedRow) value() []byte {
	return r[cacheHeader+len(r.key()):][:binary.LittleEndian.Uint16(r[4:])]
}

// write clears the flags.
func (r cachedRow) write(key, value []byte) {
	binary.LittleEndian.PutUint16(r, uint16(len(r)))
	binary.LittleEndian.PutUint16(r[2:], uint16(len(key)))
	binary.LittleEndian.PutUint16(r[4:], uint16(len(value)))
	r[flagsAt] = 0
	copy(r.key(), key)
	copy(r.value(), value)
}
