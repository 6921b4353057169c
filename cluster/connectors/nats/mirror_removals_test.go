package nats

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// evenCopy has a record at each even offset, and returns one at a time.
type evenCopy struct{ mirror.Streams }

func (evenCopy) Read(_ context.Context, _ mirror.Topic, from record.Offset, _ int) ([]record.Record, error) {
	return []record.Record{{Offset: from + from%2}}, nil
}

// Goal: a search ends when its time is up, goes on from there, and vouches only for what it has seen. Method: one page at a time of an
// original that does not list its gaps, and removes a message behind the search.
func TestRemovalSearchIsBounded(t *testing.T) {
	c := &streamCopy{site: &site{task: connect.Task{Now: time.Now}, target: mirror.Target{Streams: evenCopy{}}}, end: 7}
	c.original = &original{State: jsapi.StreamState{FirstSeq: 1, LastSeq: 7, Msgs: 4}}
	removed := record.Offset(-1)
	c.pager.next = func(_ context.Context, offsets []record.Offset) ([]*message, error) {
		if offsets[0] == removed {
			return []*message{nil}, nil
		}
		return []*message{{Subject: "a", Sequence: uint64(offsets[0]) + 1}}, nil
	}
	before, after := extent{7, 4}, extent{7, 3}
	var s removalSearch
	for i, want := range []removalSearch{
		{began: before, next: 1},
		{began: before, next: 3},
		{began: before, next: 5},
		{clean: before},
		{clean: before, began: after, next: 1},
		{clean: before, began: after, next: 2, found: true},
		{clean: before, began: after, next: 2, found: true},
	} {
		if i == 2 {
			removed, c.original.State.Msgs = 2, 3
		}
		if err := s.advance(t.Context(), c, func(int) bool { return false }); err != nil || s != want {
			t.Fatalf("step %d: got %+v and %v, want %+v", i, s, err, want)
		}
	}
}
