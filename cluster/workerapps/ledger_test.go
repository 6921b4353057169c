package workerapps

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/batch"
)

// batchOf has one message for each actor.
func batchOf(actors int) *batch.Batch {
	b := &batch.Batch{}
	for offset := range record.Offset(actors) {
		b.Actors = append(b.Actors, batch.Actor{Messages: []*batch.Message{{Offset: offset}}})
	}
	return b
}

// Goal: batches grow for a fast handler, and stay well within the timeout of a slow one. Method: fixed times for a message.
func TestBatchSize(t *testing.T) {
	for each, want := range map[time.Duration]string{
		time.Microsecond: "[1 8 64 512 1000]", 100 * time.Millisecond: "[1 8 64 100 100]", 20 * time.Second: "[1 1 1 1 1]",
	} {
		l, b := newLedger(), batchOf(1000)
		l.begin(round{})
		var sizes []int
		for range 5 {
			s := l.start(time.Time{}, b)
			l.succeeded(b, s, time.Duration(s.messages)*each, 30*time.Second)
			sizes = append(sizes, s.messages)
		}
		if fmt.Sprint(sizes) != want {
			t.Errorf("%s for a message: %v, want %s", each, sizes, want)
		}
	}
}

// Goal: a message stays blocked while its task offers it or is too busy to, and a failure of an earlier round blocks nothing. Method: a
// batch that runs for a minute.
func TestBlockedMessages(t *testing.T) {
	l, b, now := newLedger(), batchOf(2), time.Unix(0, 0)
	l.begin(round{generation: 2})
	l.block(now, round{generation: 2}, app.WorkerFailure{Offset: 0})
	l.block(now, round{generation: 1}, app.WorkerFailure{Offset: 1})
	s := l.start(now, b)
	now = now.Add(time.Minute)
	during := l.countBlocked(now)
	l.end(now, b, s)
	if got := fmt.Sprint(s.blocked, s.picks, during, l.countBlocked(now), l.countBlocked(now.Add(time.Minute))); got != "[0] [{1 1}] 1 1 0" {
		t.Fatal(got)
	}
}

// Goal: a message that has failed on two nodes is listed once, as blocking. Method: the reports of a task's former and present node.
func TestFailureOfMovedTask(t *testing.T) {
	got := firstFailures([]app.WorkerFailure{{Offset: 1, AtMs: 1}, {Offset: 2, AtMs: 2}, {Offset: 1, AtMs: 3, Blocking: true}})
	if len(got) != 2 || !got[0].Blocking || got[1].Offset != 2 {
		t.Errorf("the failures are %+v", got)
	}
}
