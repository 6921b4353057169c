package grouptable

import "hash/maphash"

var seed = maphash.MakeSeed()

// Key is the bytes that identify a group, with their hash.
type Key struct {
	bytes []byte
	hash  uint32
}

// NewKey hashes b, and does not copy it.
func NewKey(b []byte) Key { return Key{b, uint32(maphash.Bytes(seed, b))} }
