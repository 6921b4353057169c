package index

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: lapsed records need no memory but bits, are found again after a checkpoint, and go when subjects are not counted any
// more.
// Method: a stream that lives in its cache ages out as a whole.
func TestLapses(t *testing.T) {
	t.Parallel()
	const n = (smallBlocks + 2) * blockOffsets
	o := Options{Open: (&disk{}).open, MemoryBytes: 1, MaxSubjects: n, Limits: Limits{MaxAge: time.Hour, Markers: true}}
	x, late := begin(t, o), noon.Add(time.Hour)
	fill(x, n, distinct)
	x.Expire(late)
	x.Add(late, &record.Record{Offset: n, TimestampMs: late.UnixMilli(), Key: []byte(distinct(0))})
	if x.Lapses() != n-1 || x.Has(0) || len(x.blockCache.loaded) > 2 {
		t.Fatalf("%d have lapsed, and %d blocks are in memory", x.Lapses(), len(x.blockCache.loaded))
	}
	x.Purge(nil, blockOffsets-1, 0)
	o.End = n + 1
	x = begin(t, o, x.Changes()...)
	fill(x, n, distinct)
	x.Advance(n + 1)
	x.Expire(late)
	if e := x.Lapsed(2); x.Lapses() != n-blockOffsets+1 || len(e) != 2 || e[1].Subject != distinct(blockOffsets) {
		t.Fatalf("%d have lapsed after a rebuild, first %+v", x.Lapses(), e)
	}
	fill(x, n+2*blockOffsets, distinct)
	if x.Expire(late); x.Lapses() != 0 || x.Records() != 0 || x.Err() != nil {
		t.Errorf("with too many subjects %d have lapsed, of %d: %v", x.Lapses(), x.Records(), x.Err())
	}
}

// Goal: at a limit a lapsed record goes before an older one whose time is not over. Method: one of each, and a third.
func TestLapsedGoesFirst(t *testing.T) {
	t.Parallel()
	x := begin(t, Options{Limits: Limits{MaxRecords: 2, AllowTTL: true, Markers: true}})
	for o, ttl := range []string{"0", "1s", "0"} {
		at, offset := noon.Add(time.Duration(o)*time.Minute), record.Offset(o)
		x.Add(at, &record.Record{
			Offset: offset, TimestampMs: at.UnixMilli(), Key: []byte(distinct(offset)),
			Headers: []record.Header{{Key: nats.HeaderTTL, Value: []byte(ttl)}},
		})
	}
	if !x.Has(0) || x.Has(1) || x.Lapses() != 0 {
		t.Errorf("removed are %v, and the first is %d", x.Removed(9), x.First())
	}
}
