package engine

import (
	"slices"
	"sync"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// How many places of one log are known: few, until readers come whose places were forgotten for lack of room.
const (
	leastPlaces = 16
	mostPlaces  = 256
)

// readPlaces remembers where readers of a log have come to: who goes on from there need not look for it, which would
// read an entry that he does not want. Only committed entries are remembered: they are never truncated, so a
// place stays true until compaction or the log start passes it, and then it leads to what stands there instead.
type readPlaces struct {
	mu   sync.Mutex
	at   []readPlace // the oldest first
	more int         // room beyond leastPlaces
}

// readPlace is an entry that was read: its offsets, its index and the last one that it stands for.
type readPlace struct {
	base, last     record.Offset
	index, through uint64
}

// note remembers the last of the entries that a reader got.
func (p *readPlaces) note(v view, e state.Entry) {
	place := readPlace{e.Base, e.Last, e.Index, e.Through()}
	if place.through > v.tail.Commit {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.at, place); i >= 0 {
		p.at = slices.Delete(p.at, i, i+1)
	} else if len(p.at) == leastPlaces+p.more {
		p.at = slices.Delete(p.at, 0, 1)
	}
	p.at = append(p.at, place)
}

// find returns the index of the entry that holds offset o, or of the one that comes behind what was read.
func (p *readPlaces) find(v view, o record.Offset) (index uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range slices.Backward(p.at) {
		if o < at.base || o > at.last+1 {
			continue
		}
		index = at.index
		if o > at.last {
			index = at.through + 1
		}
		if v.tail.First <= index && index <= v.tail.Last {
			return index, true
		}
	}
	if len(p.at) == leastPlaces+p.more {
		p.more = min(2*len(p.at), mostPlaces) - leastPlaces
	}
	return 0, false
}
