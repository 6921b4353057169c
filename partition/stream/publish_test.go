package stream

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

func codeOf(answer any) fault.Code {
	err, _ := answer.(error)
	return fault.CodeOf(err)
}

// got asks, and fails the test unless the response is an A.
func got[A any](t *testing.T, w *world, body any) A {
	t.Helper()
	answer := w.ask(body)
	a, ok := answer.(A)
	if !ok {
		t.Fatalf("%T is answered with %v", body, answer)
	}
	return a
}

func same(t *testing.T, what string, have, want any) {
	t.Helper()
	if !reflect.DeepEqual(have, want) {
		t.Errorf("%s: %+v, want %+v", what, have, want)
	}
}

// fill publishes a record for each key.
func fill(t *testing.T, w *world, keys ...string) {
	t.Helper()
	var p Publish
	for _, key := range keys {
		p.Records = append(p.Records, proposal(key, "v"))
	}
	got[Published](t, w, p)
}

func afterLast(p Proposal, seq uint64) Proposal {
	p.LastSequence = &seq
	return p
}

func afterSubject(p Proposal, subject string, seq uint64) Proposal {
	p.Subject, p.SubjectSequence = subject, &seq
	return p
}

func afterID(p Proposal, id string) Proposal {
	p.LastID = id
	return p
}

// Goal: proposals are decided as a NATS server decides them, whether they come in one Publish or one by one. Method: a table.
func TestVerdicts(t *testing.T) {
	a, b := proposal("a", "v"), proposal("b", "v")
	is := func(v Verdict, seq uint64) Receipt { return Receipt{Verdict: v, Sequence: seq} }
	for name, c := range map[string]struct {
		stream    config.Stream
		proposals []Proposal
		want      []Receipt
	}{
		"ids": {config.Stream{DuplicateWindow: time.Minute}, []Proposal{withID("a", "1"), withID("b", "2"), withID("b", "1")},
			[]Receipt{is(Stored, 1), is(Stored, 2), is(Duplicate, 1)}},
		"no window": {config.Stream{}, []Proposal{withID("a", "1"), withID("a", "1")}, []Receipt{is(Stored, 1), is(Stored, 2)}},
		"last sequence": {config.Stream{}, []Proposal{afterLast(a, 0), afterLast(a, 0), b, afterLast(a, 2)},
			[]Receipt{is(Stored, 1), is(WrongLastSequence, 1), is(Stored, 2), is(Stored, 3)}},
		"create and update": {config.Stream{MaxPerSubject: 1},
			[]Proposal{afterSubject(a, "", 0), afterSubject(a, "", 0), afterSubject(b, "", 7), afterSubject(a, "", 1)},
			[]Receipt{is(Stored, 1), is(WrongSubjectSequence, 1), is(WrongSubjectSequence, 0), is(Stored, 2)}},
		"other subjects": {config.Stream{}, []Proposal{afterSubject(a, "s.*", 0), afterSubject(b, "s.a", 1), afterSubject(a, "s.*", 1)},
			[]Receipt{is(Stored, 1), is(Stored, 2), is(WrongSubjectSequence, 2)}},
		"subject pushed out": {config.Stream{MaxRecords: 1}, []Proposal{afterSubject(a, "", 0), b, afterSubject(a, "", 0)},
			[]Receipt{is(Stored, 1), is(Stored, 2), is(Stored, 3)}},
		"subject rolled up": {config.Stream{AllowRollup: true},
			[]Proposal{afterSubject(a, "", 0), proposal("b", "v", nats.HeaderRollup, "all"), afterSubject(a, "", 0)},
			[]Receipt{is(Stored, 1), is(Stored, 2), is(Stored, 3)}},
		"sequence, then id, then last id": {config.Stream{DuplicateWindow: time.Minute},
			[]Proposal{withID("a", "1"), afterLast(withID("a", "1"), 0), afterID(withID("a", "1"), "x"), afterID(a, "x"), afterID(a, "1")},
			[]Receipt{is(Stored, 1), is(WrongLastSequence, 1), is(Duplicate, 1), {Verdict: WrongLastID, LastID: "1"}, is(Stored, 2)}},
		"full": {config.Stream{DiscardNew: true, MaxRecords: 2, MaxPerSubject: 1}, []Proposal{a, a, b, proposal("c", "v"), b},
			[]Receipt{is(Stored, 1), is(Stored, 2), is(Stored, 3), is(TooManyRecords, 0), is(Stored, 4)}},
		"full of bytes": {config.Stream{DiscardNew: true, MaxBytes: 40, MaxPerSubject: 1}, []Proposal{a, b, a, proposal("a", "larger")},
			[]Receipt{is(Stored, 1), is(TooManyBytes, 0), is(Stored, 2), is(TooManyBytes, 0)}},
		"full subject": {config.Stream{DiscardNew: true, DiscardNewPerSubject: true, MaxPerSubject: 1, AllowRollup: true},
			[]Proposal{a, a, proposal("a", "v", nats.HeaderRollup, "sub")}, []Receipt{is(Stored, 1), is(TooManyOfSubject, 0), is(Stored, 2)}},
		"sealed": {config.Stream{Sealed: true}, []Proposal{a}, []Receipt{is(Sealed, 0)}},
	} {
		same(t, name, got[Published](t, newWorld(1, &c.stream), Publish{Records: c.proposals}).Receipts, c.want)
		w, receipts := newWorld(1, &c.stream), []Receipt{}
		for _, p := range c.proposals {
			receipts = append(receipts, got[Published](t, w, Publish{Records: []Proposal{p}}).Receipts...)
		}
		same(t, name+", one by one", receipts, c.want)
	}
}

// Goal: publishers share appends, also with conditions, as far as a batch has room; and appends alone save nothing. Method: 100
// publishes at once.
func TestSharedAppends(t *testing.T) {
	for batchBytes, want := range map[int]int{1 << 20: 1, 150: 100} {
		w := newWorld(1, &config.Stream{})
		w.settings.MaxBatchBytes = batchBytes
		w.restart()
		for i := range 100 {
			w.send(w.life, Publish{Records: []Proposal{afterSubject(proposal(fmt.Sprint(i), strings.Repeat("v", 40)), "", 0)}}, func(any) {})
		}
		w.run(patience, nil)
		same(t, "records, appends and saves", []int{len(w.log), w.appends, w.saves}, []int{100, want, 0})
	}
}

// Goal: an open transaction holds up only the publishes that depend on it, and those say why. Method: all kinds after one.
func TestOpenTransaction(t *testing.T) {
	w := newWorld(1, &config.Stream{DuplicateWindow: time.Minute})
	got[Published](t, w, Publish{Records: []Proposal{withID("a", "0")}})
	w.produce("x", true)
	w.run(time.Second, nil)
	var held Published
	w.send(w.life, Publish{Records: []Proposal{afterSubject(proposal("x", "v"), "", 0)}}, func(a any) { held = a.(Published) })
	same(t, "id", got[Published](t, w, Publish{Records: []Proposal{withID("a", "1")}}).Receipts, []Receipt{{Sequence: 3}})
	same(t, "again", got[Published](t, w, Publish{Records: []Proposal{withID("a", "1")}}).Receipts,
		[]Receipt{{Verdict: Duplicate, Sequence: 3}})
	if r := held.Receipts[0]; r.Verdict != Failed || !strings.Contains(r.Err.Error(), "transaction") {
		t.Errorf("the condition: %+v", r)
	}
	w.send(w.life, Publish{Records: []Proposal{afterSubject(proposal("x", "v"), "", 0)}}, func(a any) { held = a.(Published) })
	w.run(2*time.Second, nil)
	w.endTransaction(true)
	w.run(time.Second, nil)
	same(t, "alone it waits for the end", held.Receipts, []Receipt{{Sequence: 5}})
}

// Goal: message ids get through while another gateway writes all the time, and a condition that never does keeps nobody else out.
// Method: a foreign record each 100 µs.
func TestBusyLog(t *testing.T) {
	w := newWorld(1, &config.Stream{DuplicateWindow: time.Minute})
	w.eager = true
	var flood func()
	flood = func() {
		w.produce("x", false)
		w.at(w.now.Add(100*time.Microsecond), flood)
	}
	flood()
	var held Published
	w.send(w.life, Publish{Records: []Proposal{withID("a", "0")}}, func(a any) { held = a.(Published) })
	w.run(200*time.Millisecond, nil)
	same(t, "the first id", held.Receipts[0].Verdict, Stored)
	w.send(w.life, Publish{Records: []Proposal{afterSubject(proposal("b", "v"), "", 0)}}, func(a any) { held = a.(Published) })
	same(t, "behind the condition", got[Published](t, w, Publish{Records: []Proposal{withID("a", "1")}}).Receipts[0].Verdict, Stored)
	if r := held.Receipts[0]; r.Verdict != Failed || !strings.Contains(r.Err.Error(), "others wrote") {
		t.Errorf("the condition: %+v", r)
	}
}
