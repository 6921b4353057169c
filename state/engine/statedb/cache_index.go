package statedb

// cacheIndex finds the places of rows by their hashes, with linear probing. Unlike a map, it takes a hash more than once, and can shrink.
type cacheIndex struct {
	slots []cacheSlot
	used  int
}

// cacheSlot is free if its hash is 0.
type cacheSlot struct {
	hash  uint32
	place cachePlace
}

const (
	slotBytes  = 8
	leastSlots = 64
)

// home scales the hash, so that the index may have any size, and a resize writes in order.
func (x *cacheIndex) home(hash uint32) int { return int(uint64(hash) * uint64(len(x.slots)) >> 32) }

func (x *cacheIndex) next(slot int) int {
	if slot+1 == len(x.slots) {
		return 0
	}
	return slot + 1
}

// first returns the first slot with a hash, or -1.
func (x *cacheIndex) first(hash uint32) int {
	if x.used == 0 {
		return -1
	}
	return x.after(x.home(hash)-1, hash)
}

// after returns the next slot with a hash, or -1.
func (x *cacheIndex) after(slot int, hash uint32) int {
	for slot = x.next(slot); x.slots[slot].hash != hash; slot = x.next(slot) {
		if x.slots[slot].hash == 0 {
			return -1
		}
	}
	return slot
}

func (x *cacheIndex) add(s cacheSlot) {
	if x.used++; 4*x.used > 3*len(x.slots) {
		x.rebuild()
	}
	x.insert(s)
}

func (x *cacheIndex) insert(s cacheSlot) { x.slots[x.after(x.home(s.hash)-1, 0)] = s }

// remove closes the gap with later slots, as far as their homes allow.
func (x *cacheIndex) remove(gap int) {
	distance := func(from, to int) int {
		if to < from {
			return to + len(x.slots) - from
		}
		return to - from
	}
	for slot := x.next(gap); x.slots[slot].hash != 0; slot = x.next(slot) {
		if distance(x.home(x.slots[slot].hash), slot) >= distance(gap, slot) {
			x.slots[gap], gap = x.slots[slot], slot
		}
	}
	x.slots[gap] = cacheSlot{}
	x.used--
}

func (x *cacheIndex) shrink() {
	if len(x.slots) > max(3*x.used, leastSlots) {
		x.rebuild()
	}
}

// rebuild leaves the index half full.
func (x *cacheIndex) rebuild() {
	old := x.slots
	x.slots = make([]cacheSlot, max(2*x.used, leastSlots))
	for _, s := range old {
		if s.hash != 0 {
			x.insert(s)
		}
	}
}
