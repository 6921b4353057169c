package index

import (
	"crypto/sha256"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Duplicate returns the offset of the newest record with a message id, removed or not, if that is in the duplicate window.
func (x *Index) Duplicate(now time.Time, id []byte) (record.Offset, bool) {
	if len(id) == 0 || len(x.ids.serial) == 0 {
		return 0, false
	}
	n, ok := x.ids.serial[digestOf(id)]
	if !ok {
		return 0, false
	}
	s := &x.ids.order[n-x.ids.gone]
	if s.ms <= now.UnixMilli()-x.limits.DuplicateWindow.Milliseconds() {
		return 0, false
	}
	return s.offset, true
}

// IDs is how many message ids are in memory.
func (x *Index) IDs() int { return len(x.ids.order) }

// LastID is the message id of the newest record, removed or not; empty if that has none.
func (x *Index) LastID() string { return x.lastID }

// digest is a collision-resistant hash of a message id of any length.
type digest [16]byte

func digestOf(id []byte) digest {
	sum := sha256.Sum256(id)
	return digest(sum[:16])
}

// ids are the message ids of the duplicate window, in the order of the log.
type ids struct {
	order  []sighting
	gone   int64            // how many have left the front of order
	serial map[digest]int64 // index in order, plus gone
}

type sighting struct {
	id     digest
	offset record.Offset
	ms     int64
}

func (x *Index) remember(nowMs int64, id digest, o record.Offset, ms int64) {
	d, horizon := &x.ids, nowMs-x.limits.DuplicateWindow.Milliseconds()
	if x.limits.DuplicateWindow <= 0 || ms <= horizon {
		return
	}
	d.forget(horizon, x.options.MaxIDs-1)
	if d.serial == nil {
		d.serial = map[digest]int64{}
	}
	d.serial[id] = d.gone + int64(len(d.order))
	d.order = append(d.order, sighting{id, o, ms})
}

// forget drops from the front the ids that are not later than horizon, or exceed most.
func (d *ids) forget(horizon int64, most int) {
	for len(d.order) > 0 && (d.order[0].ms <= horizon || len(d.order) > most) {
		if id := d.order[0].id; d.serial[id] == d.gone {
			delete(d.serial, id)
		}
		d.order = d.order[1:]
		d.gone++
	}
	if len(d.order) == 0 {
		*d = ids{} // a map never gives its memory back
	}
}

func (d *ids) oldest() record.Offset {
	if len(d.order) == 0 {
		return nowhere
	}
	return d.order[0].offset
}

func (d *ids) since() (ms int64, ok bool) {
	if len(d.order) == 0 {
		return 0, false
	}
	return d.order[0].ms, true
}
