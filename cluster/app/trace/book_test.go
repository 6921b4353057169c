package trace

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

func stateOf(b *Book, now time.Time, at record.Offset) string {
	if r := b.Answer(now, Request{Topic: "t", Record: &Place{Offset: at}}).Record; r != nil {
		return r.State
	}
	return "none"
}

// Goal: the books of a node stay within their bytes, a flood leaves what was written alone, and all is forgotten in the end.
// Method: many books share the room, and one gets far more than its part.
func TestBooksAreBounded(t *testing.T) {
	now, books := time.UnixMilli(1), make([]*Book, 256)
	for i := range books {
		books[i] = new(Book)
		books[i].SwitchOn(now)
	}
	Share(now, books, MaxBytes/4)
	const last = 5000
	b := books[0]
	for at := range record.Offset(last + 1) {
		b.Put(now, &task.Trace{Topic: "t", Offset: at, Alone: at == 0}, nil)
		b.Put(now, &task.Trace{Topic: "t", Offset: at, Alone: at == 0, Done: true}, nil)
	}
	if held := len(b.entries) * sizeOf(&task.Trace{}); held > MaxBytes/4/len(books) || held != b.queues[0].bytes+b.queues[1].bytes {
		t.Errorf("%d bytes are held, and %d counted", held, b.queues[0].bytes)
	}
	now = now.Add(While)
	if b.On(now) || stateOf(b, now, 0) != Done || stateOf(b, now, 1) != "none" || stateOf(b, now, last) != Done {
		t.Error("after the end of tracing the newest traces are not there, or the oldest are")
	}
	if stateOf(b, now.Add(Kept), last) != "none" || b.entries != nil {
		t.Error("traces are kept for ever")
	}
}

// Goal: what an attempt has not committed is not reported once it has ended, and does not replace the next attempt's trace.
// Method: two attempts report one record.
func TestTracesOfALifeThatHasEnded(t *testing.T) {
	now, b, ended := time.UnixMilli(1), new(Book), make(chan struct{})
	b.SwitchOn(now)
	for _, step := range []struct {
		do   func()
		want string
	}{
		{func() { b.Put(now, &task.Trace{Topic: "t"}, ended) }, Pending},
		{func() { close(ended) }, Unknown},
		{func() { b.Put(now, &task.Trace{Topic: "t", Done: true}, nil) }, Done},
		{func() { b.Put(now, &task.Trace{Topic: "t"}, ended) }, Done},
	} {
		if step.do(); stateOf(b, now, 0) != step.want {
			t.Fatalf("%s, want %s", stateOf(b, now, 0), step.want)
		}
	}
}
