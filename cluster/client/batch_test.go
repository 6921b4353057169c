package client

import (
	"context"
	"errors"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a batch is there when SendAll returns, and Read gives it back; what is rejected ends both with its reason, and so does
// the end of their context. Method: a sequence without an end that has a record too large, a topic that is not there, and reads
// of more than there is.
func TestBatches(t *testing.T) {
	f := newCluster(map[string]int{"t": 1})
	c := newClient(t, f, WithMaxBatchBytes(2000))
	topic := topology.NewTopic("t", serde.String, serde.Bytes)
	if err := SendPairs(within(t), c, topic, P("a", []byte("1")), P("b", []byte("2"))); err != nil {
		t.Fatal(err)
	}
	got, err := Read(within(t), c, topic, FromEarliest(), 2)
	if err != nil || len(got) != 2 || got[1].Key != "b" || string(got[1].Record.Value) != "2" {
		t.Fatalf("read %+v, %v", got, err)
	}
	sent := 0
	err = SendAll(within(t), c, topic, func(yield func(string, []byte) bool) {
		for n := 1; yield("k", make([]byte, n)); n++ {
			sent = n
		}
	})
	if fault.CodeOf(err) != fault.RecordTooLarge || sent < 1000 || sent > 2000 {
		t.Errorf("a record that is too large, after %d: %v", sent, err)
	}
	if err := SendPairs(within(t), c, topology.NewTopic[string, string]("nope", nil, nil), P("k", "v")); !errors.Is(err,
		fault.UnknownTopicOrPartition) {
		t.Errorf("a topic that is not there: %v", err)
	}
	ctx, cancel := context.WithCancel(within(t))
	err = SendAll(ctx, c, topic, func(yield func(string, []byte) bool) {
		for yield("k", nil) {
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the context of a sender ended: %v", err)
	}
	if got, err := Read(ctx, c, topic, FromLatest(), 1); !errors.Is(err, context.Canceled) || len(got) != 0 {
		t.Errorf("the context of a reader ended: %d records, %v", len(got), err)
	}
}
