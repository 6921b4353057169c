package topologytest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

type (
	job      = topology.Record[string, string]
	jobs     = topology.Stream[string, string]
	inWindow = topology.Windowed[string]
)

var (
	asked    = topology.NewTopic("asked", serde.String, serde.String)
	answered = topology.NewTopic("answered", serde.String, serde.String)
	errDown  = errors.New("service is down")

	// byHand lets calls last until the test finishes them, or their timeout.
	byHand = CallTime(func(Call) time.Duration { return time.Hour })
)

// service answers in capitals, and notes what it is asked. It fails for the values in down.
type service struct {
	seen []string
	down map[string]error
}

func (s *service) call(_ context.Context, r job) (string, error) {
	s.seen = append(s.seen, r.Value)
	return strings.ToUpper(r.Value), s.down[r.Value]
}

// driver runs the service after Async(n) between two topics.
func (s *service) driver(t *testing.T, n int, how []topology.Option, opts ...Option) *Driver {
	return New(t, callsTopology(t, func(in jobs) { topology.Async(in, "ask", n, s.call, how...).To(answered) }), opts...)
}

func with(opts ...topology.Option) []topology.Option { return opts }

func callsTopology(t *testing.T, f func(jobs), opts ...topology.BuilderOption) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("app", opts...)
	f(topology.From(b, asked))
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

// ask sends values whose keys are their first letters.
func ask(d *Driver, values ...string) {
	var all []job
	for _, v := range values {
		all = append(all, job{Key: v[:1], Value: v})
	}
	SendBatch(d, asked, all...)
}

func wantAnswers(t *testing.T, d *Driver, want ...string) {
	t.Helper()
	var got []string
	for _, r := range Read(d, answered) {
		got = append(got, r.Value)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("answers are %q, want %q", got, want)
	}
}

func wantCalls(t *testing.T, d *Driver, offsets ...record.Offset) []Call {
	t.Helper()
	var got []record.Offset
	calls := d.Calls()
	for _, c := range calls {
		got = append(got, c.Offset)
	}
	if !slices.Equal(got, offsets) {
		t.Fatalf("calls run for offsets %v, want %v", got, offsets)
	}
	return calls
}

// Goal: n keys are called at once, each in its order, and a slow one is overtaken. Method: calls that the test finishes.
func TestAsyncOrder(t *testing.T) {
	d := new(service).driver(t, 2, nil, byHand)
	ask(d, "a1", "a2", "b1", "c1", "b2")
	d.Finish(wantCalls(t, d, 0, 2)[1])
	d.Finish(wantCalls(t, d, 0, 3)[1])
	d.Finish(wantCalls(t, d, 0, 4)[1])
	wantAnswers(t, d, "B1", "C1", "B2")
	d.Finish(wantCalls(t, d, 0)[0])
	d.Finish(wantCalls(t, d, 1)[0])
	wantAnswers(t, d, "A1", "A2")
}

// Goal: with InOrder results wait for those before them, and calls do not. Method: the first call ends last.
func TestAsyncInOrder(t *testing.T) {
	d := new(service).driver(t, 2, with(topology.InOrder()), byHand)
	ask(d, "a1", "b1", "b2")
	d.Finish(wantCalls(t, d, 0, 1)[1])
	d.Finish(wantCalls(t, d, 0, 2)[1])
	wantAnswers(t, d)
	d.Finish(wantCalls(t, d, 0)[0])
	wantAnswers(t, d, "A1", "B1", "B2")
}

// Goal: a tombstone keeps its place without a call, records without a key wait for nobody, and time and headers pass, also
// through the store. Method: all of them after open calls, and a lost disk.
func TestAsyncNullsAndMeta(t *testing.T) {
	s := new(service)
	d := s.driver(t, 4, nil, byHand)
	meta := topology.Meta{Time: time.UnixMilli(77)}.WithHeader("trace", []byte("x"))
	SendBatch(d, asked, job{Key: "a", Value: "a1", Meta: meta}, job{Key: "a", NullValue: true}, job{Key: "b", NullValue: true},
		job{NullKey: true, Value: "n1"}, job{NullKey: true, Value: "n2"})
	Expect(d, answered, Pair[string, string]{Key: "b", NullValue: true})
	d.Advance(time.Second)
	d.LoseState()
	for _, c := range slices.Backward(wantCalls(t, d, 0, 3, 4)) {
		d.Finish(c)
	}
	got := Read(d, answered)
	if len(got) != 4 || !got[0].NullKey || got[0].Value != "N2" || got[2].Time.UnixMilli() != 77 ||
		string(got[2].Headers[0].Value) != "x" || got[3].Key != "a" || !got[3].NullValue || len(s.seen) != 3 {
		t.Errorf("answers are %+v after calls for %q", got, s.seen)
	}
}

// Goal: attempts follow the backoff, hold up only their key and take no slot; then the dead letter has the bytes that were read
// and their position. Method: one slot, a value that always fails after a MapValues, and the clock.
func TestAsyncRetriesAndDeadLetter(t *testing.T) {
	var at []time.Duration
	var d *Driver
	call := func(ctx context.Context, r job) (string, error) {
		if r.Value != "a1!" {
			return r.Value, nil
		}
		if at = append(at, d.Now().Sub(r.Time)); topology.Attempt(ctx) != len(at) {
			t.Errorf("call %d is attempt %d", len(at), topology.Attempt(ctx))
		}
		return "", errDown
	}
	d = New(t, callsTopology(t, func(in jobs) {
		topology.Async(topology.MapValues(in, func(v string) string { return v + "!" }), "ask", 1, call, topology.CallAttempts(5),
			topology.CallBackoff(time.Second, 3*time.Second), topology.OnError(topology.DeadLetter.Always)).To(answered)
	}))
	ask(d, "b1", "a1", "a2", "b2")
	wantAnswers(t, d, "b1!", "b2!")
	d.Advance(time.Minute)
	wantAnswers(t, d, "a2!")
	if fmt.Sprint(at) != "[0s 1s 3s 6s 9s]" {
		t.Errorf("attempts at %v", at)
	}
	dead := d.DeadLetters()
	if len(dead) != 1 || string(dead[0].Value) != "a1" || dead[0].About[plan.HeaderOffset] != "1" ||
		dead[0].About[plan.HeaderTopic] != "asked" || dead[0].About[plan.HeaderError] != errDown.Error() {
		t.Errorf("dead letters: %+v", dead)
	}
}

// Goal: a timeout is a failed attempt, and a Permanent error has no second one. Method: Skip, with one key of each kind.
func TestAsyncTimeoutAndPermanent(t *testing.T) {
	var errs []error
	s := &service{down: map[string]error{"p1": fmt.Errorf("wrapped: %w", topology.Permanent(errDown))}}
	d := s.driver(t, 2, with(topology.CallTimeout(time.Second), topology.CallAttempts(2),
		topology.OnError(func(_ context.Context, e *topology.RecordError) topology.Decision {
			errs = append(errs, e.Err)
			return topology.Skip
		})), CallTime(func(c Call) time.Duration { return map[record.Offset]time.Duration{0: time.Hour}[c.Offset] }))
	ask(d, "s1", "s2", "p1")
	d.Advance(2 * time.Second)
	wantAnswers(t, d)
	d.Advance(100 * time.Millisecond)
	wantAnswers(t, d, "S2")
	if len(errs) != 2 || !errors.Is(errs[0], errDown) || !errors.Is(errs[1], context.DeadlineExceeded) || len(s.seen) != 2 {
		t.Errorf("the policy saw %v after calls for %q", errs, s.seen)
	}
}

// Goal: RetryAfter calls again and holds up only that key. Method: a service that recovers.
func TestAsyncRetryAfter(t *testing.T) {
	s := &service{down: map[string]error{"a1": errDown}}
	d := s.driver(t, 1, with(topology.CallAttempts(1), topology.OnError(topology.RetryAfter(time.Minute).Always)))
	ask(d, "a1", "a2", "b1")
	d.Advance(90 * time.Second)
	wantAnswers(t, d, "B1")
	s.down = nil
	d.Advance(30 * time.Second)
	wantAnswers(t, d, "A1", "A2")
	if want := []string{"a1", "b1", "a1", "a1", "a2"}; !slices.Equal(s.seen, want) {
		t.Errorf("calls for %q, want %q", s.seen, want)
	}
}

// Goal: Fail stops the task at a record that the position has passed, in every task attempt, and a skip gets over it: one that is
// noted with the position, and one that the task is told. Method: two values that always fail.
func TestAsyncFailAndSkip(t *testing.T) {
	s := &service{down: map[string]error{"a1": topology.Permanent(errDown), "c1": errDown}}
	d := s.driver(t, 4, with(topology.CallBackoff(time.Hour, time.Hour)))
	ask(d, "b1", "a1", "a2", "c1")
	in := inputPartition{"asked", 0}
	for life := range 2 {
		if life > 0 {
			d.LoseState()
		}
		e, ok := errors.AsType[*topology.RecordError](d.Failed())
		at := d.log.offsets[in]
		if !ok || e.Offset != 1 || d.Committed("asked", 0) != 4 || task.Finished(at.note, 4) != 1 {
			t.Fatalf("failed with %v, committed %+v", e, at)
		}
	}
	at := d.log.offsets[in]
	at.note, _ = task.NoteSkip(at.note, 4, task.Span{From: 1, To: 2})
	d.log.offsets[in] = at
	d.Restart()
	wantAnswers(t, d, "B1", "A2")
	d.deliver(d.tasks[0], task.Skip{Topic: "asked", Span: task.Span{From: 3, To: 4}})
	d.Advance(time.Second)
	dead, note := d.DeadLetters(), d.log.offsets[in].note
	if len(dead) != 2 || string(dead[0].Value) != "a1" || string(dead[1].Value) != "c1" || task.Finished(note, 4) != 4 ||
		task.Skips(note) != nil {
		t.Errorf("dead letters %+v, note %q", dead, note)
	}
}

// Goal: what fails before or after the operator is done again without a second call or result. Method: a branch beside it and
// an operator after it that each fail once, with RetryAfter.
func TestAsyncBetweenRetriedOperators(t *testing.T) {
	s, failed := new(service), map[string]bool{}
	once := func(_ context.Context, r job) error {
		if failed[r.Value] {
			return nil
		}
		failed[r.Value] = true
		return errDown
	}
	d := New(t, callsTopology(t, func(in jobs) {
		out := topology.Async(in, "ask", 2, s.call)
		out.To(answered)
		topology.TryForEach(in, once)
		topology.TryForEach(out, once)
	}, topology.OnError(topology.RetryAfter(time.Second).Always)))
	ask(d, "a1", "a2")
	d.Advance(time.Minute)
	wantAnswers(t, d, "A1", "A2")
	if len(s.seen) != 2 || len(failed) != 4 {
		t.Errorf("calls for %q, failures for %v", s.seen, failed)
	}
}

// Goal: only a record that is unfinished at a commit costs changelog records. Method: quick calls, then one that lasts.
func TestAsyncStoresOnlyWhatWaits(t *testing.T) {
	d := new(service).driver(t, 8, nil, CallTime(func(c Call) time.Duration {
		return map[string]time.Duration{"s": time.Second}[c.Key] + time.Millisecond
	}))
	ask(d, "a0") // the first commit is at once
	d.Advance(task.DefaultCommitInterval)
	d.unread("app-ask-calls-changelog")
	ask(d, "a1", "a2", "b1", "s1")
	d.Advance(2 * time.Second)
	rows := d.unread("app-ask-calls-changelog")
	if len(rows) != 2 || !strings.Contains(string(rows[0].Value), "s1") || rows[1].Value != nil {
		t.Errorf("changelog has %+v", rows)
	}
}

// Goal: what waits is bounded, by the backlog after a slow key and by twice the calls where all have work; two operators in
// a row hold each other back and come to an end. Method: the committed position says how far the task has read.
func TestAsyncBackpressure(t *testing.T) {
	for keys, want := range map[string]record.Offset{"a": 10, "abcdefgh": 4} {
		d := new(service).driver(t, 2, with(topology.Backlog(10)), byHand)
		for i := range 30 {
			ask(d, string(keys[i%len(keys)]))
		}
		if d.Advance(time.Second); d.Committed("asked", 0) != want {
			t.Errorf("keys %s: read up to %d, want %d", keys, d.Committed("asked", 0), want)
		}
	}
	s := new(service)
	d := New(t, callsTopology(t, func(in jobs) {
		first := topology.Async(in, "first", 1, s.call, topology.Backlog(2))
		topology.Async(first, "second", 1, s.call, topology.Backlog(3), topology.Named("slow")).To(answered)
	}), CallTime(func(c Call) time.Duration { return map[string]time.Duration{"slow": 2 * time.Second}[c.Node] }))
	ask(d, slices.Repeat([]string{"a"}, 20)...)
	if d.Advance(time.Second); d.Committed("asked", 0) > 5 {
		t.Errorf("two in a row have read up to %d", d.Committed("asked", 0))
	}
	d.Advance(time.Minute)
	wantAnswers(t, d, slices.Repeat([]string{"A"}, 20)...)
}

// Goal: a graceful stop waits a moment for calls that run and begins none; a pause begins none and passes nothing on. Method:
// a quick and a slow call, with records after them.
func TestAsyncStopAndPause(t *testing.T) {
	s := new(service)
	d := s.driver(t, 2, nil, CallTime(func(c Call) time.Duration {
		return map[string]time.Duration{"q": task.CallGrace / 2, "s": 10 * time.Second}[c.Key]
	}))
	ask(d, "q1", "s1", "q2")
	d.Stop()
	wantAnswers(t, d, "Q1")
	d.Restart()
	wantCalls(t, d, 1, 2)
	ask(d, "q3")
	d.deliver(d.tasks[0], task.Pause{Paused: true})
	d.Advance(time.Minute)
	wantAnswers(t, d)
	d.deliver(d.tasks[0], task.Pause{})
	d.Advance(time.Second)
	wantAnswers(t, d, "S1", "Q2", "Q3")
	if len(s.seen) != 4 {
		t.Errorf("calls for %q", s.seen)
	}
}

// finalCounts counts records by key in windows of 10 ms without a grace, as "key@start" and the number.
func finalCounts(s jobs) topology.Stream[inWindow, string] {
	store := topology.WindowKV("counts", serde.String, serde.Int64)
	counts := topology.CountWindowed(s.GroupByKey(), topology.Tumbling(10*time.Millisecond), store, topology.EmitFinal())
	return topology.TryMapValues(counts.ToStream(), func(_ context.Context, r topology.Record[inWindow, int64]) (string, error) {
		return fmt.Sprint(r.Key.Key, "@", r.Key.Start.UnixMilli(), "=", r.Value), nil
	})
}

// answer writes the values of windows to answered.
func answer(s topology.Stream[inWindow, string]) {
	topology.SelectKey(s, serde.String, func(w inWindow, _ string) string { return w.Key }).To(answered)
}

func askAt(d *Driver, key string, ms int64) {
	SendRecord(d, asked, job{Key: key, Value: key, Meta: topology.Meta{Time: time.UnixMilli(ms)}})
}

// Goal: a result that is overtaken is not late for that, also over a new task attempt and while inputs are idle; stream time
// catches up after it, and what is late anyway stays so. Method: final windows after a slow call.
func TestAsyncHoldsStreamTime(t *testing.T) {
	topo := callsTopology(t, func(in jobs) { answer(finalCounts(topology.Async(in, "ask", 4, new(service).call))) },
		topology.IdleAfter(time.Second))
	d := New(t, topo, CallTime(func(c Call) time.Duration { return map[string]time.Duration{"s": time.Hour}[c.Key] }))
	askAt(d, "a", 5)
	askAt(d, "s", 12)
	askAt(d, "b", 25)
	askAt(d, "c", 45)
	askAt(d, "late", 7)
	d.Advance(5 * time.Second)
	wantAnswers(t, d, "a@0=1")
	d.LoseState()
	d.Finish(wantCalls(t, d, 1)[0])
	wantAnswers(t, d, "s@10=1", "b@20=1")
	if passed := slices.Collect(maps.Values(d.Passed())); !slices.Equal(passed, []int{1}) {
		t.Errorf("passed: %v", d.Passed())
	}
	d.Advance(5 * time.Second)
	wantAnswers(t, d, "c@40=1")
}

// playCalls sends numbered records of few keys through a count, two Asyncs whose calls take random times and fail at random,
// and a list in a store, over crashes. It says what is wrong with the outputs or the stores.
func playCalls(t *testing.T, seed uint64, keepAborted bool) error {
	rng := rand.New(rand.NewPCG(seed, 9))
	call := func(_ context.Context, r job) (string, error) {
		if rng.IntN(4) == 0 {
			return "", errDown
		}
		return r.Value, nil
	}
	lists := topology.KV("lists", serde.String, serde.String)
	topo := callsTopology(t, func(in jobs) {
		counts := in.GroupByKey().Count(topology.KV("counts", serde.String, serde.Int64)).ToStream()
		s := topology.MapValues(counts, func(n int64) string { return strconv.FormatInt(n, 10) })
		s = topology.Async(s, "first", 1+rng.IntN(4), call, topology.Backlog(8))
		s = topology.Async(s, "second", 1+rng.IntN(4), call, with(topology.InOrder())[:rng.IntN(2)]...)
		s.To(answered)
		s.GroupByKey().Reduce(func(sum, v string) string { return sum + " " + v }, lists)
	}, topology.ExactlyOnce(), topology.OnError(topology.RetryAfter(time.Millisecond).Always))
	d := New(t, topo, Partitions(1+rng.IntN(3)), option(func(o *options) { o.keepAborted = keepAborted }),
		CallTime(func(Call) time.Duration { return time.Duration(rng.IntN(150)) * time.Millisecond }))
	want, got := map[string][]string{}, map[string][]string{}
	for range 40 {
		key := string(rune('a' + rng.IntN(5)))
		want[key] = append(want[key], strconv.Itoa(len(want[key])+1))
		ask(d, key)
		d.Advance(time.Duration(rng.IntN(60)) * time.Millisecond)
		switch rng.IntN(12) {
		case 0:
			d.LoseState()
		case 1:
			d.Stop()
			d.Restart()
		case 2, 3:
			d.CrashAfter(1 + rng.IntN(30))
		}
	}
	d.Advance(time.Minute)
	d.CrashAfter(0)
	for _, r := range Read(d, answered) {
		got[r.Key] = append(got[r.Key], r.Value)
	}
	for key, all := range want {
		if list, _ := Store(d, lists, key); list != strings.Join(all, " ") || !slices.Equal(got[key], all) {
			return fmt.Errorf("key %s has outputs %q and list %q, want %q", key, got[key], list, all)
		}
	}
	for _, store := range []string{"first-calls", "second-calls"} {
		d.rows(store, func(key, _ []byte) error { return fmt.Errorf("row %x is left", key) })
	}
	return nil
}

// Goal: with stores before and after it, every result counts once and in the order of its key, wherever a task attempt ends.
// Method: playCalls; the control is a log in which an abort takes nothing back.
func TestAsyncExactlyOnce(t *testing.T) {
	for seed := range uint64(60) {
		if err := playCalls(t, seed, false); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	for seed := range uint64(60) {
		if playCalls(t, seed, true) != nil {
			return
		}
	}
	t.Error("what is aborted and stays is not noticed")
}

// Goal: Build names each wrong use with its line. Method: one of each.
func TestAsyncBuildFaults(t *testing.T) {
	b := topology.NewBuilder("app")
	in, call := topology.From(b, asked), new(service).call
	topology.Async(in, "", 0, call, topology.CallAttempts(0), topology.CallTimeout(0), topology.CallBackoff(time.Second, 0))
	topology.Async[string, string, string](in, "x", 4, nil, topology.Backlog(2), topology.EmitFinal())
	topology.Async(topology.MapValues(in, func(string) job { return job{} }), "x", 1,
		func(context.Context, topology.Record[string, job]) (int, error) { return 0, nil })
	in.To(answered, topology.InOrder())
	_, err := b.Build()
	for _, want := range []string{
		"calls_test.go:", "no name for its store", "make 0 calls", "CallAttempts is 0", "CallTimeout is 0s", "CallBackoff is from", "no function",
		"Backlog of 2", "option EmitFinal", "no serde for its value", `store "x-calls"`, "does not take the options of Async",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing in %v", want, err)
		}
	}
}

// Goal: copies of an input record make no row too large for the changelog, and take no room beyond all bounds where it becomes
// many records. Method: a large value that is changed, and one that is split; calls that last until both are stored.
func TestAsyncBehindLargeInputs(t *testing.T) {
	topo := callsTopology(t, func(in jobs) {
		parts := topology.FlatMapValues(in, func(v string) iter.Seq[string] { return strings.SplitSeq(v[1:], " ") })
		topology.Async(parts, "ask", 1, new(service).call).To(answered)
	})
	noise := make([]byte, 300<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, value := range []string{fmt.Sprintf("a%x", noise), "a" + strings.Repeat(strings.Repeat("x", 499)+" ", 400)} {
		d := New(t, topo, byHand)
		ask(d, value)
		d.Advance(time.Second)
		if err := d.Failed(); err != nil {
			t.Errorf("%d bytes: %v", len(value), err)
			continue
		}
		stored := 0
		d.rows("ask-calls", func(_, row []byte) error {
			stored += len(row)
			return nil
		})
		if stored < len(value)-1 || stored > 17<<20 {
			t.Errorf("an input of %d bytes waits in %d", len(value), stored)
		}
	}
}
