package engine

import (
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a reader is led to where it came to, and nobody to what may be truncated or has been given up. Method: note
// entries of a log that is committed in part, ask for offsets around them, then let the log start pass.
func TestReadPlaces(t *testing.T) {
	t.Parallel()
	var p readPlaces
	v := view{tail: state.Tail{First: 1, Last: 20, Commit: 12}}
	p.note(v, state.Entry{Index: 5, Base: 100, Last: 109})
	p.note(v, state.Entry{Index: 13, Base: 300, Last: 309}) // not committed yet
	for _, c := range []struct {
		from  uint64 // first index of the log
		at    record.Offset
		index uint64 // 0: not known
	}{
		{1, 99, 0}, {1, 100, 5}, {1, 109, 5}, {1, 110, 6}, {1, 111, 0}, {1, 305, 0}, {1, 310, 0},
		{6, 109, 0}, {6, 110, 6}, {7, 110, 0},
	} {
		v.tail.First = c.from
		if index, ok := p.find(v, c.at); ok != (c.index > 0) || index != c.index {
			t.Errorf("offset %d in a log from index %d: %d, want %d", c.at, c.from, index, c.index)
		}
	}
}

// Goal: many readers of one log all find their places, one alone takes little memory, and no number of them takes much.
// Method: readers far apart that go on in turn; count those who have to search in the last round.
func TestPlacesOfManyReaders(t *testing.T) {
	t.Parallel()
	v := view{tail: state.Tail{First: 1, Last: 1 << 30, Commit: 1 << 30}}
	for _, c := range []struct{ readers, searches, kept int }{{1, 0, leastPlaces}, {100, 0, 128}, {1000, 1000, mostPlaces}} {
		var p readPlaces
		searches := 0
		for round := range 40 {
			searches = 0
			for r := range c.readers {
				at := 1 + r*1000 + round
				if _, ok := p.find(v, record.Offset(at)); !ok {
					searches++
				}
				p.note(v, state.Entry{Index: uint64(at), Base: record.Offset(at), Last: record.Offset(at)})
			}
		}
		if searches > c.searches || len(p.at) > c.kept {
			t.Errorf("%d readers: %d search, %d places are kept", c.readers, searches, len(p.at))
		}
	}
}
