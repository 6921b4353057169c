package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a queue that waits at offset 0 has missed nothing below a mirror's first copy, but does miss what is trimmed later. Method: a queue
// and a share group on an empty log, which then starts at 4 or at 6, while their stream runs and while it does not.
func TestQueuesMissNothingBeforeFirstCopy(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		for start, missed := range map[record.Offset]int64{4: 0, 6: 2} {
			w := newWorld(1, nil)
			w.settings.StoresMissed, w.settings.FirstCopied = true, 4
			w.configure(w.settings)
			put(t, w, "all", queue.Config{})
			got[queue.Description](t, w, OpenShare{Group: workers})
			w.run(3*time.Second, nil)
			for o := range record.Offset(10) {
				w.log = append(w.log, logged{Record: record.Record{Offset: o}, compacted: o < 4})
			}
			if w.start, w.committed = start, 10; restarts {
				w.restart()
			}
			w.feed()
			staysMissed(t, w, map[string]int64{"all": missed, "workers": missed})
		}
	}
}

// Goal: the limits of a stream do not trim a mirrored log until it is promoted. Method: ten records in a stream that keeps three.
func TestMirroredLogIsNotTrimmed(t *testing.T) {
	w := newWorld(1, &config.Stream{MaxRecords: 3})
	w.settings.Mirrored = true
	w.configure(w.settings)
	for range 10 {
		w.produce("a", false)
	}
	w.run(10*time.Second, nil)
	same(t, "the start while it is mirrored", w.start, record.Offset(0))
	w.settings.Mirrored = false
	w.configure(w.settings)
	w.run(10*time.Second, nil)
	same(t, "the start after the promotion", w.start, record.Offset(7))
}
