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
			s := l.choose(b)
			l.succeeded(b, s, time.Duration(s.messages)*each, 30*time.Second)
			sizes = append(sizes, s.messages)
		}
		if fmt.Sprint(sizes) != want {
			t.Errorf("%s for a message: %v, want %s", each, sizes, want)
		}
	}
}

// Goal: the blocked actors of all tasks add up, and those of an ended attempt do not count. Method: three reports.
func TestBlockedActorsAddUp(t *testing.T) {
	l, first, second := newLedger(), new(blockedActors), new(blockedActors)
	l.setBlocked(first, blockedActors{40, []app.WorkerFailure{{Offset: 1, Blocking: true}}})
	l.setBlocked(second, blockedActors{2, []app.WorkerFailure{{Offset: 2, Blocking: true}}})
	both := l.countBlocked()
	l.setBlocked(first, blockedActors{})
	if got := fmt.Sprint(both, l.countBlocked(), len(l.failures())); got != "42 2 1" {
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
