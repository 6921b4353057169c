package statedb

// A hint is a value that its owner can derive from the rows again. It lives only in the row cache, which may forget it at any time. There
// it begins with the number of its generation, so that all can be forgotten without a walk.

import "encoding/binary"

const generationBytes = 8

// hintKey has the number of a store that no task has.
func hintKey(dst, key []byte) []byte { return append(append(dst, 0xff, 0xff), key...) }

// Hint appends the last value that SetHint got for a key, unless it is forgotten.
func (d *DB) Hint(dst, key []byte) (value []byte, ok bool) {
	var room [128]byte
	d.versions.mu.Lock()
	defer d.versions.mu.Unlock()
	value, ok, _ = d.versions.cache.get(hintKey(room[:0], key))
	if !ok || binary.LittleEndian.Uint64(value) != d.versions.hintGeneration {
		return dst, false
	}
	return append(dst, value[generationBytes:]...), true
}

// SetHint replaces the hint of a key. Hints and rows have separate keys.
func (d *DB) SetHint(key, value []byte) {
	var keyRoom, valueRoom [128]byte
	d.versions.mu.Lock()
	defer d.versions.mu.Unlock()
	generation := binary.LittleEndian.AppendUint64(valueRoom[:0], d.versions.hintGeneration)
	d.versions.cache.put(hintKey(keyRoom[:0], key), append(generation, value...), true)
}

// ForgetHints forgets them all.
func (d *DB) ForgetHints() {
	d.versions.mu.Lock()
	defer d.versions.mu.Unlock()
	d.versions.hintGeneration++
}
