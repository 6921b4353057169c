package copier

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: each kind of difference is found, and nothing else is one. Method: a copy with the offsets 4 to 6, against several logs.
func TestComparison(t *testing.T) {
	marker := record.Batch(record.Marker{Producer: 1}.Frame(0, 1))
	marker.SetBaseOffset(6)
	later := sitetest.Words("a=1 b=2 c=3")
	later[1].TimestampMs++
	latest := sitetest.NewBatch(t, record.CodecNone, 6, record.Record{TimestampMs: later[2].TimestampMs + 1})
	copied, gap := window{4, 7, wordBatch(t, 4, "a=1 b=2 c=3")}, window{from: 6, to: 7}
	uneven, lowHeader := sitetest.NewBatch(t, record.CodecNone, 4, later...), wordBatch(t, 4, "a=1 b=2 c=3")
	lowHeader.StampCreateTime(record.NoTimestamp)
	agrees, differsAt := comparison{agrees: true}, func(at record.Offset) comparison { return comparison{differs: true, at: at} }
	for name, tt := range map[string]struct {
		here      window
		there     *fetchedPartition
		compacted bool
		want      comparison
	}{
		"equal":                  {copied, response(wordBatch(t, 4, "a=1 b=2 c=3"), wordBatch(t, 7, "d")), false, agrees},
		"in other batches":       {copied, response(wordBatch(t, 3, "x a=1"), wordBatch(t, 5, "b=2 c=3 d")), false, agrees},
		"erased there":           {copied, response(wordBatch(t, 4, "a=1 b= c=3")), false, agrees},
		"compacted away there":   {copied, response(wordBatch(t, 9, "z")), true, comparison{}},
		"another value":          {copied, response(wordBatch(t, 4, "a=1 b=2 c=4")), true, differsAt(6)},
		"another key":            {copied, response(wordBatch(t, 4, "x=1 b=2 c=3")), true, differsAt(4)},
		"another time":           {copied, response(sitetest.NewBatch(t, record.CodecNone, 4, later...)), true, differsAt(5)},
		"a marker for a record":  {copied, response(wordBatch(t, 4, "a=1 b=2"), marker), true, differsAt(6)},
		"a marker for a gap":     {gap, response(marker), false, agrees},
		"erased here":            {window{6, 7, copied.batch.AppendEmptied(nil)}, response(copied.batch), false, agrees},
		"erased, another time":   {window{6, 7, copied.batch.AppendEmptied(nil)}, response(latest), false, differsAt(6)},
		"erased from a part":     {window{6, 7, wordBatch(t, 6, "c=3").AppendEmptied(nil)}, response(uneven), false, agrees},
		"erased, a wrong header": {window{6, 7, copied.batch.AppendEmptied(nil)}, response(lowHeader), false, agrees},
		"a record for a marker":  {window{6, 7, gapTo(7)}, response(wordBatch(t, 6, "c=3")), false, differsAt(6)},
		"a record for a gap":     {gap, response(wordBatch(t, 6, "c=3")), false, differsAt(6)},
		"compacted away by this": {gap, response(wordBatch(t, 6, "c=")), true, comparison{}},
	} {
		if got, err := compare(tt.here, tt.there, tt.compacted); err != nil || got != tt.want {
			t.Errorf("%s: %+v and %v, want %+v", name, got, err, tt.want)
		}
	}
}

// Goal: compaction on either side is never taken for a divergence, and another log is. Method: each batch of a copy against its own log
// after compaction, and against a log of another seed.
func TestComparisonOfRandomLogs(t *testing.T) {
	eachSeed(t, 50, func(t *testing.T, seed uint64) {
		m, other := newModelLog(t, seed), newModelLog(t, seed+1000)
		other.start, other.end = m.start, m.start
		for range 20 {
			m.grow()
		}
		for m.finishAll(); other.end < m.end; {
			other.grow()
		}
		other.finishAll()
		f, _ := pack(m.fetch(m.start, 1<<20), m.start, false, new(unfinished))
		m.compact()
		for _, b := range slices.DeleteFunc(unpack(t, f), func(b record.Batch) bool { return b.Count() == 0 }) {
			w := window{b.BaseOffset(), b.LastOffset() + 1, b}
			if c, err := compare(w, other.fetch(w.from, 1<<20), true); err != nil || !c.differs {
				t.Fatalf("%v equals another log: %v", b, err)
			}
			if thinned, _, _ := new(record.Filter).Append(nil, b, 0, func(r record.Record) bool { return r.Offset%2 == 0 }); thinned != nil {
				w.batch = thinned
			}
			if c, err := compare(w, m.fetch(w.from, 1<<20), true); err != nil || c.differs {
				t.Fatalf("%v differs from its own log: %+v, %v", b, c, err)
			}
		}
	})
}
