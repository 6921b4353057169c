package stream

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func put(t *testing.T, w *world, name string, cfg queue.Config) {
	t.Helper()
	same(t, "objection", got[Put](t, w, PutQueue{Name: name, Config: cfg}).Why, "")
}

func described(t *testing.T, w *world, name string) queue.Description {
	t.Helper()
	return got[Queues](t, w, DescribeQueues{Name: name}).Queues[0]
}

func offsetsOf(t Taken) (offsets []record.Offset) {
	for _, d := range t.Deliveries {
		offsets = append(offsets, d.Offset)
	}
	return offsets
}

func ack(name string, offset record.Offset) Settle {
	return Settle{Name: name, Settlements: []queue.Settlement{{Offset: offset}}}
}

// Goal: each mode of PutQueue, and each objection. Method: a table, against a work queue that has the queue "a" of s.a.
func TestPutQueue(t *testing.T) {
	of := func(filters ...string) queue.Config { return queue.Config{Filters: filters} }
	for name, c := range map[string]struct {
		put  PutQueue
		most int
		want any
	}{
		"the same":     {PutQueue{Name: "a", Config: of("s.a"), Mode: Create}, 1, NoObjection},
		"another":      {PutQueue{Name: "a", Config: of("s.b"), Mode: Create}, 0, fault.QueueAlreadyExists},
		"ensured":      {PutQueue{Name: "a", Config: queue.Config{Acks: queue.AckNone}, Mode: Ensure}, 0, NoObjection},
		"widened":      {PutQueue{Name: "a", Config: of(), Mode: Update}, 1, NoObjection},
		"missing":      {PutQueue{Name: "b", Config: of("s.b"), Mode: Update}, 0, fault.UnknownQueue},
		"fixed":        {PutQueue{Name: "a", Config: queue.Config{Transient: true}, Mode: Update}, 0, fault.InvalidConfig},
		"bad name":     {PutQueue{Name: "a.b", Config: of("s.b"), Mode: Create}, 0, fault.InvalidConfig},
		"beside":       {PutQueue{Name: "b", Config: of("s.b"), Mode: Create}, 2, NoObjection},
		"one too many": {PutQueue{Name: "b", Config: of("s.b"), Mode: Create}, 1, TooManyQueues},
		"no acks":      {PutQueue{Name: "b", Config: queue.Config{Acks: queue.AckUpTo}, Mode: Create}, 0, WorkNeedsAcks},
		"late":         {PutQueue{Name: "b", Config: queue.Config{Start: queue.StartNew}, Mode: Create}, 0, WorkNeedsAll},
		"no filter":    {PutQueue{Name: "b", Config: of(), Mode: Create}, 0, WorkNeedsFilters},
		"overlap":      {PutQueue{Name: "b", Config: of("s.*"), Mode: Create}, 0, WorkOverlaps},
	} {
		w := newWorld(1, &config.Stream{Retention: config.RetainWork, MaxQueues: c.most})
		put(t, w, "a", of("s.a"))
		answer := w.ask(c.put)
		if p, ok := answer.(Put); ok {
			same(t, name, p.Objection, c.want)
		} else {
			same(t, name, codeOf(answer), c.want)
		}
	}
}

// Goal: a queue begins where it is told. Method: each start, with a filter.
func TestStarts(t *testing.T) {
	for start, want := range map[queue.Start][]record.Offset{
		queue.StartFirst: {0, 1, 2}, queue.StartNew: nil, queue.StartLast: {2}, queue.StartLastPerSubject: {1, 2},
	} {
		w := newWorld(1, nil)
		fill(t, w, "k.a", "k.b", "k.a", "x")
		put(t, w, "q", queue.Config{Start: start, Filters: []string{"s.k.>"}})
		same(t, fmt.Sprint("start ", start), offsetsOf(got[Taken](t, w, Take{Name: "q", Records: 9})), want)
	}
}

// Goal: a queue that continues the last records of all subjects delivers what the first queue would have. Method: subjects with older
// records, some written again since; the second queue starts at each position of the first.
func TestSnapshotContinues(t *testing.T) {
	want := []record.Offset{0, 3, 5, 6, 7, 8}
	for sent := 1; sent < len(want); sent++ {
		w := newWorld(1, nil)
		fill(t, w, "k.a", "k.b", "k.c", "k.b", "x", "k.c")
		cfg := queue.Config{Start: queue.StartLastPerSubject, Filters: []string{"s.k.>"}, Transient: true, Acks: queue.AckNone}
		end := got[Put](t, w, PutQueue{Name: "first", Config: cfg}).Queue.SnapshotEnd
		fill(t, w, "k.a", "k.a", "k.c")
		same(t, "first", offsetsOf(got[Taken](t, w, Take{Name: "first", Records: 9})), want)
		cfg.Start, cfg.StartOffset = queue.StartOffset, want[sent-1]+1
		second := got[Put](t, w, PutQueue{Name: "second", Config: cfg, SnapshotEnd: end})
		same(t, "pending", second.Queue.Pending, int64(len(want)-sent))
		same(t, "second", offsetsOf(got[Taken](t, w, Take{Name: "second", Records: 9})), want[sent:])
	}
}

// Goal: takes wait in turn and up to a limit, and each way out of the wait answers. Method: five takes, four may wait.
func TestWaitingTakes(t *testing.T) {
	w := newWorld(1, nil)
	put(t, w, "q", queue.Config{MaxWaiting: 4})
	answers, reqs := make([]any, 5), make([]ReqID, 5)
	for i := range answers {
		reqs[i] = w.send(w.life, Take{Name: "q", Records: 9, Wait: time.Duration(i+1) * time.Second}, func(a any) { answers[i] = a })
	}
	same(t, "waiting", described(t, w, "q").Waiting, 4)
	same(t, "one too many", codeOf(answers[4]), fault.ThrottlingQuotaExceeded)
	w.give(w.life, Cancel{reqs[1]})
	w.run(1500*time.Millisecond, nil)
	same(t, "time is up", answers[0].(Taken).Hold, queue.HeldEmpty)
	same(t, "given up", answers[1].(Taken).Hold, queue.HeldEmpty)
	w.eager = true
	fill(t, w, "a", "b", "c")
	w.run(time.Second, nil)
	same(t, "shares", [][]record.Offset{offsetsOf(answers[2].(Taken)), offsetsOf(answers[3].(Taken))}, [][]record.Offset{{0, 1}, {2}})

	w.produce("x", true)
	w.run(time.Second, nil)
	same(t, "behind a transaction", got[Taken](t, w, Take{Name: "q", Records: 1, Wait: time.Second}).Hold, queue.HeldOpen)
	w.send(w.life, Take{Name: "q", Records: 1, Wait: time.Second}, func(a any) { answers[0] = a })
	got[Done](t, w, DeleteQueue{"q"})
	same(t, "deleted", codeOf(answers[0]), fault.UnknownQueue)
	same(t, "rows", len(w.rows), 0)
}

// Goal: pauses end, ack waits run, dead letters are written and idle queues go, without anybody asking; and only then may the
// stream sleep. Method: time passes.
func TestTimers(t *testing.T) {
	w := newWorld(1, nil)
	put(t, w, "q", queue.Config{AckWait: time.Second, MaxDeliveries: 1, DeadLetters: "dead", Idle: 10 * time.Second})
	fill(t, w, "a")
	version := got[Taken](t, w, Take{Name: "q"}).Version
	got[queue.Description](t, w, PauseQueue{"q", w.now.Add(2 * time.Second)})
	same(t, "paused", got[Taken](t, w, Take{Name: "q", Records: 1}).Hold, queue.HeldPaused)
	taken := got[Taken](t, w, Take{Name: "q", Records: 1, Wait: 3 * time.Second})
	same(t, "after the pause", []any{offsetsOf(taken), taken.Version != version}, []any{[]record.Offset{0}, true})
	w.run(100*time.Millisecond, nil)
	w.restart()
	same(t, "version in the next life", got[Taken](t, w, Take{Name: "q"}).Version, taken.Version)
	w.run(2*time.Second, nil)
	same(t, "letters", w.letters, []Letter{{Offset: 0, Deliveries: 1, Reason: queue.ReasonExhausted}})
	same(t, "idle", w.life.idle, false)
	w.run(9*time.Second, nil)
	same(t, "rows, and idle", []any{len(w.rows), w.life.idle, w.life.wake.IsZero()}, []any{0, true, true})
}

// Goal: with interest retention a record goes with the last interest in it, and the log start follows. Method: each way to lose
// interest.
func TestInterest(t *testing.T) {
	for name, end := range map[string]func(*world){
		"ack":      func(w *world) { w.ask(Take{Name: "q", Records: 1}); w.ask(ack("q", 1)) },
		"deleted":  func(w *world) { w.ask(DeleteQueue{"q"}) },
		"filtered": func(w *world) { w.ask(PutQueue{Name: "q", Config: queue.Config{Filters: []string{"s.b"}}}) },
		"skipped":  func(w *world) { w.ask(ResetQueue{Name: "q", To: &w.committed}) },
	} {
		w := newWorld(1, &config.Stream{Retention: config.RetainInterest})
		fill(t, w, "a")
		put(t, w, "q", queue.Config{})
		put(t, w, "none", queue.Config{Acks: queue.AckNone})
		put(t, w, "transient", queue.Config{Transient: true})
		fill(t, w, "a")
		got[Taken](t, w, Take{Name: "none", Records: 1})
		w.run(time.Second, nil)
		w.restart()
		same(t, name+", before", got[Description](t, w, Describe{}).Records, int64(1))
		end(w)
		same(t, name, got[Description](t, w, Describe{}).Records, int64(0))
		w.run(4*time.Second, nil)
		same(t, name+", log start", w.start, record.Offset(2))
	}
}

// Goal: a queue that nobody uses is told of no records, and is exact when it is asked. Method: a pause, then many records.
func TestDormantQueue(t *testing.T) {
	w := newWorld(1, &config.Stream{MaxRecords: 600})
	put(t, w, "q", queue.Config{Filters: []string{"s.a"}})
	w.run(dormantAfter, nil)
	fill(t, w, slices.Repeat([]string{"a", "b"}, 500)...)
	w.run(time.Second, nil)
	same(t, "routes", len(w.life.live.next), 0)
	same(t, "pending", described(t, w, "q").Pending, int64(300))
}

// Goal: requests find what there is; removals obey the settings, and only a purge moves the start of a plain topic. Method: a
// table.
func TestRecords(t *testing.T) {
	w := newWorld(1, nil)
	fill(t, w, "a", "b", "a", "b", "c")
	same(t, "removed", got[Removed](t, w, Remove{Offset: 0}).Records, int64(1))
	w.run(time.Minute, nil)
	same(t, "log start", w.start, record.Offset(0))
	for _, c := range []struct{ request, want any }{
		{Find{By: FindAt, Offset: 0}, fault.RecordNotFound},
		{Find{By: FindNext, Filters: []string{"s.b"}, Limit: 1}, Found{Offsets: []record.Offset{1}, More: 1}},
		{Find{By: FindLast, Filters: []string{"s.b"}}, Found{Offsets: []record.Offset{3}, More: 0}},
		{Find{By: FindLastPerSubject, Limit: 2}, Found{Offsets: []record.Offset{2, 3}, More: 1}},
		{Find{Filters: []string{"s..b"}}, fault.InvalidRequest},
		{Remove{Offset: 0}, fault.RecordNotFound},
		{Purge{Filter: "s.b", Keep: 1}, Removed{Records: 1}},
		{"what", fault.InvalidRequest},
	} {
		answer := w.ask(c.request)
		if _, refused := answer.(error); refused {
			answer = codeOf(answer)
		}
		same(t, fmt.Sprint(c.request), answer, c.want)
	}
	w.run(10*time.Millisecond, nil)
	same(t, "log start", w.start, record.Offset(2))
	w.configure(settingsOf(&config.Stream{DenyPurge: true, DenyDelete: true}))
	same(t, "denied", []any{codeOf(w.ask(Purge{})), codeOf(w.ask(Remove{Offset: 2}))}, []any{fault.PolicyViolation, fault.PolicyViolation})
}

// Goal: a topic that is bound while its stream is awake gets its new subjects, and keeps its removals and queues. Method: another
// prefix.
func TestNewPrefix(t *testing.T) {
	w := newWorld(1, nil)
	put(t, w, "q", queue.Config{Filters: []string{"new.a"}})
	fill(t, w, "b", "a", "a")
	got[Removed](t, w, Remove{Offset: 1})
	s := settingsOf(&config.Stream{})
	s.Prefix = "new."
	w.configure(s)
	same(t, "counts", got[Description](t, w, Describe{Subjects: ">"}).Counts, []SubjectCount{{"new.a", 1}, {"new.b", 1}})
	same(t, "pending", described(t, w, "q").Pending, int64(1))
}

// Goal: a limit that was raised does not come back with the next incarnation. Method: a crash right after the first publish, with
// the new limit saved or not.
func TestRaisedLimit(t *testing.T) {
	for _, refusal := range []error{nil, errLost} {
		for _, limits := range [][2]config.Stream{{{MaxRecords: 1}, {MaxRecords: 9}}, {{MaxPerSubject: 1, MaxBytes: 999}, {MaxBytes: 999}}} {
			w := newWorld(1, &limits[0])
			fill(t, w, "a", "a")
			w.run(5*time.Second, nil)
			w.refusal = refusal
			w.configure(settingsOf(&limits[1]))
			fill(t, w, "a", "a")
			w.restart()
			same(t, fmt.Sprint("records after ", refusal), got[Description](t, w, Describe{}).Records, int64(3))
		}
	}
}

// Goal: the log loses nothing to a limit that only stands for its compaction, nor to a purge of other records. Method: a key is
// written twice in a compacted topic, bound or not.
func TestCompactedLogStays(t *testing.T) {
	for _, bound := range []*config.Stream{nil, {}} {
		w, s := newWorld(1, bound), settingsOf(bound)
		s.Limits.MaxPerSubject = 1
		w.configure(s)
		fill(t, w, "a", "a", "b")
		got[Removed](t, w, Purge{Filter: "s.b"})
		w.run(time.Minute, nil)
		same(t, "log start", w.start, record.Offset(0))
		got[Removed](t, w, Purge{})
		w.run(time.Second, nil)
		same(t, "log start after a purge of all", w.start, record.Offset(3))
	}
}

// Goal: a plain topic's keys are counted up to a limit only, its queues are exact beyond that, and binding it counts them again.
// Method: more keys than that.
func TestManyKeys(t *testing.T) {
	w, keys := newWorld(1, nil), make([]logged, plainSubjects+10)
	for i := range keys {
		keys[i].Key = fmt.Appendf(nil, "%d.%d", i%2, i)
	}
	w.eager = true
	put(t, w, "q", queue.Config{Filters: []string{"s.1.*"}})
	w.write(keys, func(error) {})
	w.run(time.Second, nil)
	same(t, "counts", codeOf(w.ask(Describe{Subjects: "s.1.1"})), fault.PolicyViolation)
	same(t, "taken", offsetsOf(got[Taken](t, w, Take{Name: "q", Records: 2})), []record.Offset{1, 3})
	got[Removed](t, w, Remove{Offset: 5})
	same(t, "pending", described(t, w, "q").Pending, int64(len(keys)/2-3))
	w.configure(settingsOf(&config.Stream{}))
	same(t, "subjects", got[Description](t, w, Describe{}).Subjects, len(keys)-1)
	same(t, "pending when bound", described(t, w, "q").Pending, int64(len(keys)/2-3))
}

// Goal: who waits for an index that does not come hears how far it is. Method: the log answers no fetch.
func TestProgress(t *testing.T) {
	w := newWorld(1, nil)
	fill(t, w, "a")
	w.defect = "fetches hang"
	w.restart()
	if err, _ := w.ask(Describe{}).(error); err == nil || !strings.Contains(err.Error(), "at offset 0 of 1") {
		t.Error(err)
	}
}

// Goal: the keys of rows stay as they are, a save that is rejected tells who waits and is made good, and rows of a newer build
// are not ignored. Method: look at the rows.
func TestRows(t *testing.T) {
	w := newWorld(1, nil)
	w.refusal = fault.New(fault.PolicyViolation, "full")
	same(t, "refused", codeOf(w.ask(PutQueue{Name: "q", Config: queue.Config{Client: []byte("{}")}})), fault.PolicyViolation)
	w.refusal = nil
	fill(t, w, "a")
	got[Removed](t, w, Purge{})
	same(t, "keys", slices.Sorted(maps.Keys(w.rows)), []string{"ih", "nq", "qq\x00c", "qq\x00s"})
	same(t, "listed", string(w.rows["nq"]), "\x01{}")
	w.rows["x"] = []byte{1}
	w.restart()
	same(t, "unknown row", codeOf(w.ask(Describe{})), fault.UnsupportedVersion)
}
