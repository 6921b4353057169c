package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Goal: a deposed stream tells each publisher what has become of its records. Method: the term ends with three appends in flight, which
// are then committed, left in doubt, and rejected; a fourth publish arrives meanwhile.
func TestDeposedStreamAwaitsAppends(t *testing.T) {
	w := newWorld(1, nil)
	w.ask(Describe{})
	publish := func(req ReqID) Input {
		return Request{Req: req, Body: Publish{Records: []Proposal{proposal("k", "v")}}, View: w.viewOf(w.life)}
	}
	var responses []Input
	for i, err := range []error{nil, fault.NotLeader, unapplied.Mark(fault.NotLeader)} {
		responses = append(responses, Appended{Token: w.life.Step(w.now, publish(ReqID(10+i))).Appends[0].Token, Err: err})
	}
	if e := w.life.Step(w.now, Deposed{}, publish(13)); e.Stop != nil || len(e.Appends)+len(e.Replies) > 0 {
		t.Fatalf("with appends in flight: %+v", e)
	}
	e := w.life.Step(w.now, responses...)
	if e.Stop == nil || len(e.Replies) != 4 {
		t.Fatalf("after their responses: %+v", e)
	}
	for _, r := range e.Replies {
		if got := r.Answer.(Published).Receipts[0]; (got.Verdict == Stored) != (r.Req == 10) || unapplied.Is(got.Err) != (r.Req >= 12) {
			t.Errorf("publish %d: %+v", r.Req, got)
		}
	}
}

// Goal: a paused stream serves no request until it is resumed. Method: a request between the two.
func TestPause(t *testing.T) {
	w := newWorld(1, nil)
	if _, ok := w.ask(Pause{}).(Done); !ok {
		t.Fatal("the stream does not pause")
	}
	var response any
	w.send(w.life, Describe{}, func(a any) { response = a })
	responded := func() bool { return response != nil }
	if w.run(time.Second, responded); responded() {
		t.Fatalf("while paused: %+v", response)
	}
	w.give(w.life, Resume{})
	w.run(time.Second, responded)
	if _, ok := response.(Description); !ok {
		t.Errorf("after Resume: %+v", response)
	}
}

// Goal: a pause saves the acknowledgements that arrived before it. Method: both in one Step, also behind a request that waits for the
// index; the next incarnation has nothing to deliver again.
func TestPauseSavesEarlierAcknowledgements(t *testing.T) {
	for _, blocked := range []bool{false, true} {
		w := newWorld(1, nil)
		put(t, w, "q", queue.Config{})
		fill(t, w, "a")
		same(t, "deliveries", len(got[Taken](t, w, Take{Name: "q", Records: 1}).Deliveries), 1)
		if blocked {
			w.send(w.life, Describe{}, func(any) {})
			last := len(w.life.inbox) - 1
			ahead := w.life.inbox[last].(Request)
			ahead.View.LastStable++
			w.life.inbox[last] = ahead
		}
		settled := false
		w.send(w.life, ack("q", 0), func(a any) { _, settled = a.(Done) })
		got[Done](t, w, Pause{})
		same(t, "settled", settled, true)
		w.restart()
		w.run(time.Minute, nil)
		same(t, "redeliveries", len(got[Taken](t, w, Take{Name: "q", Records: 1}).Deliveries), 0)
	}
}
