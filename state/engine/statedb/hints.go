package statedb

// A hint is a value that its owner can derive from the rows again. It lives only in the row cache, which may forget it at any time.

// hintKey has the number of a store that no task has.
func hintKey(dst, key []byte) []byte { return append(append(dst, 0xff, 0xff), key...) }

// Hint appends the last value that SetHint got for a key since Open, unless it is forgotten.
func (d *DB) Hint(dst, key []byte) (value []byte, ok bool) {
	var room [128]byte
	d.versions.mu.Lock()
	defer d.versions.mu.Unlock()
	value, ok, _ = d.versions.cache.get(hintKey(room[:0], key))
	return append(dst, value...), ok
}

// SetHint replaces the hint of a key. Hints and rows have separate keys.
func (d *DB) SetHint(key, value []byte) {
	var room [128]byte
	d.versions.mu.Lock()
	defer d.versions.mu.Unlock()
	d.versions.cache.put(hintKey(room[:0], key), value, true)
}
