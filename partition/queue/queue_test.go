package queue

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// rig is a queue with its stream, its disk and its clock.
type rig struct {
	*Queue
	t    testing.TB
	src  *records
	disk disk
	now  time.Time
}

func newRig(t testing.TB, cfg Config, src *records) *rig {
	t.Helper()
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	return &rig{Queue: New(t0, cfg, src, Begin{From: cfg.StartOffset}), t: t, src: src, disk: disk{}, now: t0}
}

// takes expects these deliveries, as "offset×count".
func (r *rig) takes(n int, want string) {
	r.t.Helper()
	got, _ := r.Take(r.now, Ask{Records: n, Holder: "w"})
	var words []string
	for _, d := range got {
		words = append(words, fmt.Sprintf("%d×%d", d.Offset, d.Count))
	}
	if got := strings.Join(words, " "); got != want {
		r.t.Fatalf("took %q, want %q", got, want)
	}
}

func (r *rig) says(outcome Outcome, offsets ...record.Offset) {
	r.t.Helper()
	var all []Settlement
	for _, offset := range offsets {
		all = append(all, Settlement{Offset: offset, Outcome: outcome})
	}
	if err := r.Settle(r.now, all); err != nil {
		r.t.Fatal(err)
	}
}

// is expects a description; positions are "offset/sequence".
func (r *rig) is(want string) {
	r.t.Helper()
	d := r.Describe(r.now, 0)
	got := fmt.Sprintf("delivered %d/%d floor %d/%d pending %d out %d again %d",
		d.Delivered.Next, d.Delivered.Sequence, d.Floor.Next, d.Floor.Sequence, d.Pending, d.Out, d.Redelivered)
	if got != want {
		r.t.Fatalf("%s\nwant %s", got, want)
	}
}

func (r *rig) wait(d time.Duration) { r.now = r.now.Add(d) }

func (r *rig) save() { r.disk.save(r.Changes()) }

func (r *rig) crash() {
	r.t.Helper()
	var err error
	if r.Queue, err = r.disk.restore(r.now, r.src); err != nil {
		r.t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

// Goal: positions and counts mean what they do in JetStream. Method: acks out of order, a redelivery, and a gap.
func TestPositions(t *testing.T) {
	src := recordsOf(8)
	src.remove(0)
	src.remove(3)
	r := newRig(t, Config{}, src)
	r.is("delivered 0/0 floor 0/0 pending 6 out 0 again 0")
	equal(t, "next tick", r.NextTick(r.now), time.Time{})
	r.takes(4, "1×1 2×1 4×1 5×1")
	r.says(Ack, 2)
	r.says(Later, 4)
	r.takes(1, "4×2")
	r.is("delivered 6/5 floor 0/0 pending 2 out 3 again 1")
	r.says(Ack, 1)
	r.is("delivered 6/5 floor 4/2 pending 2 out 2 again 1")
	r.save()
	r.crash()
	r.is("delivered 6/5 floor 4/2 pending 2 out 2 again 1")
	r.says(Ack, 5, 4)
	r.is("delivered 6/5 floor 6/5 pending 2 out 0 again 0")
	equal(t, "next tick", r.NextTick(r.now), time.Time{})
}

// Goal: a take keeps to its bytes. Method: records of 10 bytes, and 5 extra for each.
func TestBytes(t *testing.T) {
	for _, c := range []struct {
		ask      Ask
		records  int
		tooLarge bool
	}{
		{Ask{Records: 9, Bytes: 44}, 2, true},
		{Ask{Records: 9, Bytes: 45}, 3, false},
		{Ask{Records: 9, Bytes: 14}, 1, true},
		{Ask{Records: 9, Bytes: 14, Strict: true}, 0, true},
		{Ask{Records: 0}, 0, false},
	} {
		c.ask.Extra = 5
		got, tooLarge := newRig(t, Config{}, recordsOf(3)).Take(t0, c.ask)
		if len(got) != c.records || tooLarge != c.tooLarge {
			t.Errorf("%+v: %d records, too large %v", c.ask, len(got), tooLarge)
		}
	}
}

// Goal: without acks a record is done when delivered, unless nobody got it. Method: take, give back, take again.
func TestAckNone(t *testing.T) {
	r := newRig(t, Config{Acks: AckNone, MaxOut: 1, Transient: true}, recordsOf(4))
	r.SetRetaining(true)
	r.takes(3, "0×1 1×1 2×1")
	r.is("delivered 3/3 floor 3/3 pending 1 out 0 again 0")
	equal(t, "done", fmt.Sprint(r.Done()), "[0 1 2]")
	r.says(Unsent, 1, 2)
	r.says(Unsent, 2, 3)
	r.is("delivered 1/1 floor 1/1 pending 3 out 0 again 0")
	r.takes(9, "1×1 2×1 3×1")
	r.is("delivered 4/4 floor 4/4 pending 0 out 0 again 0")
	equal(t, "rows", len(r.Changes())+len(r.Erase()), 0)
}

// Goal: an ack of what this incarnation has not delivered counts only where an earlier incarnation may have. Method: the same
// acks go to a new queue, a restored one, and one that was reset.
func TestAckOfAnEarlierLife(t *testing.T) {
	r := newRig(t, Config{}, recordsOf(4))
	r.says(Ack, 2)
	r.is("delivered 0/0 floor 0/0 pending 4 out 0 again 0")
	r.save()
	r.crash()
	r.says(Ack, 2, 4)
	r.Added(r.src.add(time.Time{}))
	r.save()
	r.crash()
	r.takes(9, "0×1 1×1 3×1 4×1")
	equal(t, "reset", r.Reset(nil), nil)
	r.says(Ack, 2)
	r.takes(9, "0×1 1×1 2×1 3×1 4×1")
}

// Goal: a description says what holds a queue up. Method: one queue goes through all holds.
func TestHolds(t *testing.T) {
	r := newRig(t, Config{MaxOut: 1, MaxDeliveries: 1, DeadLetters: "dead"}, recordsOf(0))
	holds := func(want Hold) { t.Helper(); equal(t, "hold", r.Describe(r.now, 0).Hold, want) }
	holds(HeldEmpty)
	r.Added(r.src.add(t0.Add(time.Hour)))
	holds(HeldDelayed)
	r.Added(r.src.add(time.Time{}))
	r.Added(r.src.add(time.Time{}))
	holds(HeldNoTaker)
	r.Pause(t0.Add(time.Second))
	holds(HeldPaused)
	r.now = r.NextTick(r.now)
	r.takes(9, "1×1")
	holds(HeldMaxOut)
	d := r.Describe(r.now, 5)
	want := []Out{{Offset: 0, Due: t0.Add(time.Hour)}, {Offset: 1, Count: 1, Since: r.now, Due: r.now.Add(DefaultAckWait), Holder: "w"}}
	if d.Delayed != 1 || !slices.EqualFunc(d.Oldest, want, func(a, b Out) bool {
		return a.Offset == b.Offset && a.Count == b.Count && a.Since.Equal(b.Since) && a.Due.Equal(b.Due) && a.Holder == b.Holder
	}) {
		t.Fatalf("%+v", d)
	}

	r.now = r.NextTick(r.now)
	r.Tick(r.now)
	for _, pause := range []time.Duration{deadLetterBackoff.Min, 2 * deadLetterBackoff.Min} {
		equal(t, "letters", fmt.Sprint(r.DeadLetters(r.now, 9), r.DeadLetters(r.now, 9)), "[{1 1 too many deliveries}] []")
		r.Copied(r.now, nil, errors.New("no room"))
		holds(HeldDeadLetter)
		equal(t, "letters in the pause", len(r.DeadLetters(r.now, 9)), 0)
		equal(t, "pause", r.NextTick(r.now).Sub(r.now), pause)
		r.wait(pause)
	}
	equal(t, "detail", r.Describe(r.now, 0).Detail, "no room")
	r.Copied(r.now, []record.Offset{r.DeadLetters(r.now, 9)[0].Offset}, nil)
	r.takes(9, "2×1")
	_ = r.Settle(r.now, []Settlement{{Offset: 2, Outcome: Reject, Reason: "x" + strings.Repeat("ä", MaxReasonBytes)}})
	r.save()
	r.crash()
	equal(t, "reason", r.DeadLetters(r.now, 9)[0].Reason, "x"+strings.Repeat("ä", MaxReasonBytes/2-1))
}

// Goal: new settings count for what is out. Method: shorten the wait, narrow the filters, lower the deliveries.
func TestUpdate(t *testing.T) {
	r := newRig(t, Config{}, recordsOf(6))
	r.SetRetaining(true)
	r.takes(3, "0×1 1×1 2×1")
	r.Update(r.now, Config{AckWait: time.Second}, r.src)
	r.wait(time.Second)
	r.src = &records{all: slices.Clone(r.src.all)}
	r.src.remove(0)
	r.src.remove(4)
	r.Tick(r.now)
	r.Update(r.now, Config{Filters: []string{"a"}}, r.src)
	r.is("delivered 3/3 floor 1/1 pending 2 out 2 again 0")
	equal(t, "done", len(r.Done()), 0)
	r.Update(r.now, Config{Filters: []string{"a"}, MaxDeliveries: 1, DeadLetters: "dead"}, r.src)
	r.takes(9, "3×1 5×1")
	equal(t, "letters", len(r.DeadLetters(r.now, 9)), 2)
	r.Update(r.now, Config{Filters: []string{"a"}}, r.src)
	r.save()
	r.crash()
	r.is("delivered 6/5 floor 3/3 pending 0 out 2 again 0")
	equal(t, "a record without a copy is kept", r.Needs(1), true)
	equal(t, "filters", r.Config().Filters[0], "a")
}

// Goal: a reset goes where it may, and counts anew. Method: to the floor, to an offset, and before the start.
func TestReset(t *testing.T) {
	r := newRig(t, Config{Start: StartOffset, StartOffset: 2}, recordsOf(6))
	r.takes(3, "2×1 3×1 4×1")
	r.says(Ack, 2, 4)
	r.save()
	equal(t, "reset", r.Reset(nil), nil)
	r.save()
	r.crash()
	r.is("delivered 3/0 floor 3/0 pending 3 out 0 again 0")
	equal(t, "too early", fault.CodeOf(r.Reset(new(record.Offset(1)))), fault.InvalidRequest)
	equal(t, "reset", r.Reset(new(record.Offset(2))), nil)
	r.takes(2, "2×1 3×1")
}

// Goal: new records at offsets that a log has lost are delivered. Method: restore over a shorter log.
func TestCut(t *testing.T) {
	r := newRig(t, Config{}, recordsOf(5))
	r.takes(5, "0×1 1×1 2×1 3×1 4×1")
	r.says(Ack, 0, 1, 2, 3)
	r.save()
	r.src = recordsOf(2)
	r.crash()
	r.is("delivered 5/5 floor 4/4 pending 0 out 1 again 0") // the stream may only be behind its log
	r.Cut(r.now, 2)
	r.Added(r.src.add(time.Time{}))
	r.save()
	r.crash()
	r.takes(9, "2×1")
}

// Goal: wrong names and settings are rejected, and equal ones known. Method: tables.
func TestChecks(t *testing.T) {
	for _, name := range []string{"", "a b", "a.b", "*", ">", "a/b", `a\b`, "a\n", strings.Repeat("a", MaxNameBytes+1)} {
		equal(t, name, fault.CodeOf(CheckName(name)), fault.InvalidConfig)
	}
	equal(t, "a name", CheckName("Wörker_1-$"), nil)
	for i, c := range []Config{
		{Filters: []string{"a.*", "a.b"}}, {Filters: []string{"a..b"}}, {Filters: make([]string, MaxFilters+1)}, {Start: 9},
		{Start: StartTime}, {StartTime: t0}, {StartOffset: 1}, {Start: StartOffset, StartOffset: -1}, {Acks: 9}, {AckWait: -1},
		{Backoff: []time.Duration{-1}}, {Backoff: []time.Duration{1, 2}, MaxDeliveries: 1}, {MaxDeliveries: -1}, {DeadLetters: "a b"},
		{DeadLetters: "a", Acks: AckNone}, {MaxOut: -2}, {MaxWaiting: -1}, {Idle: -1}, {Client: make([]byte, MaxClientBytes+1)},
	} {
		equal(t, fmt.Sprint("settings ", i), fault.CodeOf(c.Validate()), fault.InvalidConfig)
	}
	a := Config{Filters: []string{"a", "b"}}
	equal(t, "equal", a.Equal(Config{Filters: []string{"b", "a"}, AckWait: DefaultAckWait, PausedUntil: t0}), true)
	equal(t, "equal", a.Equal(Config{Filters: []string{"a"}}), false)
	equal(t, "update", a.CheckUpdate(Config{MaxOut: 1}), nil)
	for _, to := range []Config{{Acks: AckNone}, {Start: StartNew}, {Transient: true}, {StartOffset: 1}, {StartTime: t0}} {
		equal(t, "update", fault.CodeOf(a.CheckUpdate(to)), fault.InvalidConfig)
	}
	equal(t, "outcome", fault.CodeOf(newRig(t, a, recordsOf(1)).Settle(t0, []Settlement{{Outcome: 9}})), fault.InvalidRequest)
}

// One operation is one record taken and acknowledged, behind so many that stay out. The rows are made every 10,000 records.
func BenchmarkTakeAck(b *testing.B) {
	for _, out := range []int{1000, 1_000_000} {
		b.Run(fmt.Sprint("out=", out), func(b *testing.B) {
			q := New(t0, Config{MaxOut: -1}, endless{}, Begin{})
			q.Take(t0, Ask{Records: out})
			q.Changes()
			acks, next := make([]Settlement, 100), record.Offset(0)
			b.ReportAllocs()
			for b.Loop() {
				if next++; next%100 != 0 {
					continue
				}
				now := t0.Add(time.Duration(next))
				q.Take(now, Ask{Records: 100})
				for i := range acks {
					acks[i].Offset = next - 100 + record.Offset(i)
				}
				if _ = q.Settle(now, acks); next%10_000 == 0 {
					q.Changes()
				}
			}
		})
	}
}

// endless is a Source that has every offset. Its records are delayed until a time.
type endless struct{ notBefore time.Time }

func (s endless) Next(from record.Offset) (Entry, bool) { return Entry{from, 10, s.notBefore}, true }
func (s endless) Get(at record.Offset) (Entry, bool)    { return s.Next(at) }
func (s endless) Count(from record.Offset) int64        { return int64(s.End() - from) }
func (endless) End() record.Offset                      { return 1 << 40 }
