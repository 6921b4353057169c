package statedb

// cacheIndex finds the rows of a cache by the hashes of their keys, with linear probing. It takes half the memory of a map, and a
// lookup touches one cache line. Of two keys with the same hash, it knows only one.
type cacheIndex struct {
	slots []cacheSlot // a power of two of them, at most three quarters in use
	used  int
}

// cacheSlot is empty if its hash is 0.
type cacheSlot struct {
	hash  uint32
	place cachePlace
}

const (
	leastSlots = 16
	placeBytes = 16 // what a row takes of the index, on average
)

// probe returns the slot of a hash, or the empty one where it belongs.
func (x *cacheIndex) probe(hash uint32) uint32 {
	mask := uint32(len(x.slots) - 1)
	i := hash & mask
	for x.slots[i].hash != 0 && x.slots[i].hash != hash {
		i = (i + 1) & mask
	}
	return i
}

func (x *cacheIndex) get(hash uint32) (cachePlace, bool) {
	s := x.slots[x.probe(hash)]
	return s.place, s.hash != 0
}

func (x *cacheIndex) set(hash uint32, p cachePlace) {
	s := &x.slots[x.probe(hash)]
	if s.hash == 0 {
		x.used++
	}
	if *s = (cacheSlot{hash, p}); 4*x.used > 3*len(x.slots) {
		x.fit()
	}
}

// remove closes the gap with the slots after it, so that no probe ends early.
func (x *cacheIndex) remove(hash uint32) {
	gap, mask := x.probe(hash), uint32(len(x.slots)-1)
	if x.slots[gap].hash == 0 {
		return
	}
	for i := (gap + 1) & mask; x.slots[i].hash != 0; i = (i + 1) & mask {
		if (i-x.slots[i].hash)&mask >= (i-gap)&mask {
			x.slots[gap], gap = x.slots[i], i
		}
	}
	x.slots[gap], x.used = cacheSlot{}, x.used-1
}

// fit grows or shrinks the index to the size for its rows.
func (x *cacheIndex) fit() {
	old, n := x.slots, leastSlots
	for 4*x.used > 3*n {
		n *= 2
	}
	if n == len(old) {
		return
	}
	x.slots = make([]cacheSlot, n)
	for _, s := range old {
		if s.hash != 0 {
			x.slots[x.probe(s.hash)] = s
		}
	}
}
