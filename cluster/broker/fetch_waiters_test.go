package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a record to a reader that waits costs as many messages at 64 partitions as at 2. Method: count what the actors receive.
func TestWaitCostsNoMessageForEachPartition(t *testing.T) {
	messages := func(partitions int32) (n int64) {
		synctest.Test(t, func(t *testing.T) {
			m := start(t, partitions, nil)
			synctest.Wait()
			before := m.seen.received.Load()
			at, _ := m.fetch(fetching(1, time.Minute, make([]record.Offset, partitions)...))
			synctest.Wait()
			m.put(1, 10)
			if a := <-at; !equal(offsets(t, a.Partitions[1]), 0) {
				t.Fatalf("%+v", a)
			}
			synctest.Wait()
			n = m.seen.received.Load() - before
		})
		return n
	}
	if few, many := messages(2), messages(64); few != many {
		t.Errorf("%d messages at 2 partitions, %d at 64", few, many)
	}
}

// Goal: a reader of several partitions is woken by what concerns it, and by nothing else. Method: views made by hand.
func TestWhatIsNewsAtABell(t *testing.T) {
	for name, tt := range map[string]struct {
		change    func(*segment.View)
		committed bool
		want      fault.Code // None: it waits on
	}{
		"nothing":             {change: func(*segment.View) {}},
		"an open transaction": {change: func(v *segment.View) { v.HighWatermark, v.LogEnd = 5, 5 }, committed: true},
		"another leader":      {change: func(v *segment.View) { v.Leader, v.LeaderReplica = false, 0 }, want: fault.NotLeader},
		"another epoch":       {change: func(v *segment.View) { v.Epoch++ }, want: fault.FencedLeaderEpoch},
		"a start behind it": {
			change:    func(v *segment.View) { v.LogStart, v.LastStable, v.HighWatermark, v.LogEnd = 3, 3, 5, 5 },
			committed: true, want: fault.OffsetOutOfRange,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := start(t, 2, nil)
			r, _ := m.Replica(record.TopicPartition{Topic: m.table.Load().Topics["t"].ID, Partition: 1})
			v := *r.View.Load()
			f := fetching(1, time.Minute, 0, 0)
			f.ReadCommitted, f.Partitions[1].Epoch = tt.committed, v.Epoch
			at, cancel := m.fetch(f)
			defer cancel()
			tries := m.rounds.Load()
			tt.change(&v)
			r.View.Store(&v)
			r.Bell.Ring(&v)
			synctest.Wait()
			switch woken := m.rounds.Load() != tries; {
			case woken != (tt.want != fault.None) || woken != (len(at) == 1):
				t.Errorf("%s: woken %v, %d answers", name, woken, len(at))
			case woken:
				wantCode(t, name, (<-at).Partitions[1].Err, tt.want)
			}
		})
	}
}

// Goal: no record is missed that comes while the reader takes its places. Method: the clock, at which a fetch looks between
// reading and waiting, writes one.
func TestBellRangBeforeTheReaderWasThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, 2, nil)
		zero := time.Now()
		write := func() { m.put(1, 10); synctest.Wait() }
		m.atClock.Store(&write)
		at, _ := m.fetch(fetching(1, time.Minute, 0, 0))
		if a := <-at; !equal(offsets(t, a.Partitions[1]), 0) || time.Now() != zero {
			t.Fatalf("%+v after %s", a, time.Since(zero))
		}
	})
}

// Goal: a Bell has room for 10,000 that wait, however many have waited there before. Method: twice as many come and go, then they
// stay.
func TestBellIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 10_000
		m := start(t, 2, nil)
		answered := 0
		wait := func() (cancel func()) {
			return m.broker.Fetch(fetching(1, time.Minute, 0, 0), func(broker.Fetched) { answered++ })
		}
		for range 2 * most {
			wait()()
		}
		for range most {
			defer wait()()
		}
		if answered != 2*most {
			t.Fatalf("%d of those who may wait were answered", answered-2*most)
		}
		if wait(); answered != 2*most+1 {
			t.Fatal("one too many waits")
		}
	})
}
