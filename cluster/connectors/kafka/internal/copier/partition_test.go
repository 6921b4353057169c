package copier

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// simulation plays the copier's shell for one partition, between a modelLog and a list of batches.
type simulation struct {
	t      *testing.T
	source *modelLog
	local  mirror.Topic
	now    time.Time
	p      *partition

	stored   mirror.Checkpoint
	end      record.Offset
	batches  []record.Batch
	skipped  [][2]record.Offset
	inFlight *frame
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	s := &simulation{t: t, source: newModelLog(t, seed), now: time.Unix(1_800_000_000, 0)}
	s.local = mirror.Topic{Name: "t", Partitions: 1, Origin: mirror.Origin{Mirror: "old"}}
	s.restart()
	return s
}

func (s *simulation) restart() {
	s.p, s.inFlight = newPartition(&topic{Topic: s.local, selected: true, refresh: time.Second}, 0, s.stored), nil
}

// request carries out the request that the partition's phase calls for.
func (s *simulation) request(maxBytes int) {
	switch p, m := s.p, s.source; {
	case p.phase == detached && p.idle():
		p.attached(s.now, mirror.Range{End: s.end})
	case p.phase == unchecked && p.idle():
		p.listed(s.now, site.Leadership{})
		found := p.subject()
		found.here, found.there = mirror.Range{End: s.end}, site.Offsets{Start: m.start, Stable: m.stable(), End: m.end}
		if found.endAgrees, found.newestAgrees = true, true; !found.begun {
			found.firstStart = m.start
		}
		if p.phase = examining; p.examined(s.now, found) {
			p.resume(s.now, found)
		}
	case p.phase == fetching && p.queued == nil:
		p.fetched(s.now, m.fetch(p.next, maxBytes))
	}
}

func (s *simulation) store() { s.stored, s.p.durable = s.p.checkpoint(), s.p.revision }

// append begins an append, or ends the one in flight.
func (s *simulation) append(applied bool, err error) {
	f := s.inFlight
	if f == nil {
		s.inFlight = s.p.take(s.now)
		return
	}
	if f.from != s.end {
		s.t.Fatalf("an append from %d to a log that ends at %d", f.from, s.end)
	}
	if s.inFlight = nil; applied {
		s.batches, s.end = append(s.batches, unpack(s.t, *f)...), f.to
		if f.skips {
			s.skipped = append(s.skipped, [2]record.Offset{f.from, f.to})
		}
	}
	s.p.appended(s.now, f, len(f.bytes), err)
}

func (s *simulation) settle() {
	for range 200 {
		s.request(1 << 20)
		s.store()
		s.append(true, nil)
	}
}

// Goal: whatever fails, each committed record is copied once or counted as missed. Method: random steps of the other cluster, of the
// requests, and of their faults and of crashes; then the copy is compared with the model.
func TestPartitionAgainstTheModel(t *testing.T) {
	eachSeed(t, 150, func(t *testing.T, seed uint64) {
		s := newSimulation(t, seed)
		m, began := s.source, s.source.start
		s.settle()
		for range 300 {
			s.now = s.now.Add(time.Second)
			switch step := m.random.IntN(100); {
			case step < 12:
				m.grow()
			case step < 14:
				m.start += record.Offset(m.random.Int64N(int64(m.stable()-m.start) + 1))
			case step < 50:
				s.request(m.random.IntN(600))
			case step < 60:
				s.store()
			case step < 91:
				s.append(true, nil)
			case step < 95:
				s.append(step%2 == 0, errors.New("no response"))
			case step < 98:
				s.p.sourceFailed(s.now, kerr.NotLeaderForPartition)
			default:
				s.restart()
			}
		}
		m.finishAll()
		if s.settle(); s.end != m.end || !s.p.caughtUp || s.p.trouble != (trouble{}) || s.p.progress(s.now).LagMs != 0 {
			t.Fatalf("the copy ends at %d, and the log at %d: %+v", s.end, m.end, s.p)
		}
		inGap := func(o record.Offset) bool {
			return slices.ContainsFunc(s.skipped, func(gap [2]record.Offset) bool { return gap[0] <= o && o < gap[1] })
		}
		wantRecords(t, decode(t, s.batches), slices.DeleteFunc(m.committed(0), func(r record.Record) bool { return inGap(r.Offset) }))
		var offsets, records int64
		for o := began; o < m.end; o++ {
			if inGap(o) {
				offsets++
			}
		}
		for _, r := range m.committed(0) {
			if inGap(r.Offset) {
				records++
			}
		}
		if s.stored.Missed < records || s.stored.Missed > offsets {
			t.Fatalf("%d are counted as missed, of %d offsets with %d records", s.stored.Missed, offsets, records)
		}
	})
}

func (s *simulation) write(words string) {
	b := wordBatch(s.t, s.source.end, words)
	s.source.add(b, decode(s.t, []record.Batch{b}))
}

// Goal: tombstones count as missed only after a lag beyond delete.retention.ms in which compaction has removed something. Method: a crash,
// and each combination.
func TestTombstonesNeedALagAndAHole(t *testing.T) {
	for _, tt := range []struct {
		pause                 time.Duration
		compacted, hole, want bool
	}{{time.Hour, true, true, true}, {time.Hour, true, false, false}, {time.Second, true, true, false}, {time.Hour, false, true, false}} {
		s := newSimulation(t, 0)
		s.local.Compacted, s.local.Settings = tt.compacted, map[string]string{"delete.retention.ms": "60000"}
		s.write("k=1")
		s.settle()
		if tt.hole {
			s.source.end++
		}
		s.write("other=2")
		s.now = s.now.Add(tt.pause)
		s.restart()
		for range 3 {
			s.request(1 << 20)
		}
		if waits := s.p.take(s.now) == nil; waits != tt.want {
			t.Errorf("%+v: the append waits for a checkpoint: %v", tt, waits)
		}
		if s.store(); s.stored.Tombstones != tt.want {
			t.Errorf("%+v: %+v", tt, s.stored)
		}
	}
}

// Goal: a hole counts by the settings that the other cluster had, although they arrive after it, and by no later ones. Method: after a
// pause of an hour, the topic turns out to be compacted with a minute for tombstones.
func TestTombstonesUnderLateSettings(t *testing.T) {
	for delay, want := range map[time.Duration]bool{time.Second: true, time.Hour: false} {
		s := newSimulation(t, 0)
		s.write("k=1")
		s.settle()
		s.source.end++
		s.write("other=2")
		s.now = s.now.Add(time.Hour)
		s.restart()
		if s.settle(); s.p.Tombstones {
			t.Fatal("a topic that is not compacted lacks tombstones")
		}
		s.p.topic.Compacted, s.p.topic.Settings = true, map[string]string{"delete.retention.ms": "60000"}
		if s.p.judgeHoles(s.now.Add(delay)); s.p.Tombstones != want {
			t.Errorf("after %v: %+v", delay, s.p.Checkpoint)
		}
	}
}

// Goal: a copy whose checkpoint is lost may have been behind for any time. Method: a restart without it, with and without a hole.
func TestTombstonesWithoutACheckpoint(t *testing.T) {
	for _, hole := range []bool{false, true} {
		s := newSimulation(t, 0)
		s.source.start, s.source.end, s.local.Compacted = 0, 0, true
		s.restart()
		s.write("k=1")
		if s.settle(); hole {
			s.source.end++
		}
		s.write("other=2")
		s.stored = mirror.Checkpoint{}
		s.restart()
		if s.settle(); s.stored.Tombstones != hole || s.p.overdue(s.now) {
			t.Errorf("with a hole: %v; %+v", hole, s.stored)
		}
	}
}

// Goal: readers are told that they have missed nothing below an offset only if no record below it is copied, and only by a task that can
// still store. Method: the first frame of a trimmed log, and of one that is trimmed while it is fetched.
func TestStartOfTheFirstCopy(t *testing.T) {
	for _, start := range []record.Offset{0, 1} {
		s := newSimulation(t, 0)
		s.source.start, s.source.end = 0, 0
		s.write("a b")
		s.source.start = start
		s.request(0)
		if s.request(0); start == 0 {
			response := s.source.fetch(0, 1<<20)
			response.LogStartOffset = 1
			s.p.fetched(s.now, response)
		}
		if s.p.take(s.now) != nil {
			t.Fatal("the first frame does not wait for a checkpoint")
		}
		s.store()
		if c := s.p.take(s.now).copyTo(s.p.Partition); c.End != 0 || c.Start != start {
			t.Errorf("the copy of a log from offset %d names the end %d and the start %d", start, c.End, c.Start)
		}
	}
}

// Goal: a batch that this cluster rejects although it can be decoded stops its partition, and an accepted one ends that. Method: two
// rejections, and then none.
func TestRejectedFrameStops(t *testing.T) {
	s := newSimulation(t, 0)
	s.settle()
	s.write("a")
	for _, stops := range []bool{false, true} {
		for range 3 {
			s.request(1 << 20)
		}
		s.append(true, nil)
		if s.append(false, fault.New(fault.InvalidRecord, "no")); (Cause(s.p.Stop.Cause) == Uncopyable) != stops {
			t.Fatalf("the stop is %+v", s.p.Stop)
		}
	}
	s.now = s.now.Add(maxRefetchDelay)
	if s.settle(); s.p.Stop != (mirror.Stop{}) || s.end != s.source.end {
		t.Fatalf("the copy ends at %d, with the stop %+v", s.end, s.p.Stop)
	}
}

// Goal: the lag is that of the oldest offset that is not copied, with bounded memory. Method: a copy that stays 10 s behind a log that
// grows each second; then the guesses for records that nobody saw arrive.
func TestArrivals(t *testing.T) {
	var a arrivals
	began := time.Unix(1000, 0)
	for second := range record.Offset(100) {
		now := began.Add(time.Duration(second) * time.Second)
		a.see(now, second, max(0, second-10))
		a.reach(max(0, second-10))
		if lag := now.Sub(a.oldest(0)); second >= 10 && lag != 9*time.Second {
			t.Fatalf("in second %d the lag is %v", second, lag)
		}
	}
	for end := range record.Offset(1000) {
		a.see(began.Add(time.Hour+time.Duration(end)*time.Second), 200+end, 89)
	}
	if len(a.sightings) > maxSightings || a.knownSince(500).Before(began.Add(time.Hour+300*time.Second)) {
		t.Fatalf("the sightings are %v", a.sightings)
	}

	seen := began.Add(time.Hour)
	for _, tt := range []struct{ complete, copied, want time.Time }{
		{want: seen}, {copied: began, want: began}, {copied: seen.Add(time.Hour), want: seen},
		{complete: began, copied: began.Add(-time.Hour), want: began}, {complete: seen.Add(-time.Second), copied: began, want: seen},
	} {
		if got := (&arrivals{tt.complete, []sighting{{5, seen}}}).oldest(millis(tt.copied)); !got.Equal(tt.want) {
			t.Errorf("%+v: %v", tt, got)
		}
	}
}

// Goal: the rate holds for batches of any size, and none is kept out. Method: a minute of ticks, with a fetch whenever it is allowed.
func TestByteRate(t *testing.T) {
	for _, size := range []int{100, 10_000, 300_000} {
		r, total := byteRate{perSecond: 10_000}, 0
		for now := time.Unix(1, 0); now.Before(time.Unix(61, 0)); now = now.Add(tick) {
			for ; r.allows(now); total += size {
				r.charge(now, size)
			}
		}
		if total < 590_000 || total > 600_000+size {
			t.Errorf("%d bytes have passed in batches of %d", total, size)
		}
	}
}
