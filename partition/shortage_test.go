package partition_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a shortage of memory refuses only the new producers of a partition that has many, keeps their order, and lets old ones expire.
// Method: ever new producers; the shortage ends between two batches of one, and then returns for a week.
func TestShortageRefusesNewProducers(t *testing.T) {
	const refused = fault.ThrottlingQuotaExceeded
	var shortage error = refused
	r, now := lead(t, partition.Config{Shortage: func() error { return shortage }}), time.UnixMilli(1)
	send := func(what string, id record.ProducerID, epoch record.ProducerEpoch, seq record.Sequence, want fault.Code) {
		t.Helper()
		a, _ := appendOf(t, 1)
		if id != record.NoProducer {
			record.Batch(a.Frame[state.FrameRoom:]).StampProducer(id, epoch, seq)
		}
		var replies []partition.Reply
		for inputs := []partition.Input{a}; len(inputs) > 0; inputs = inputs[1:] {
			e := r.Step(now, inputs[0])
			replies = append(replies, e.Replies...)
			for _, p := range e.Persist {
				inputs = append(inputs, partition.Persisted{Token: p.Token})
			}
		}
		if len(replies) != 1 || fault.CodeOf(replies[0].Err) != want {
			t.Fatalf("%s: %+v, want %s", what, replies, want)
		}
	}
	for id := range record.ProducerID(300) {
		send("one of few", id, 0, 0, fault.None)
	}
	send("one more", 300, 0, 0, refused)
	send("its second batch", 300, 0, 1, refused)
	send("a retry of a known producer", 7, 0, 0, fault.None)
	send("its next batch", 7, 0, 1, fault.None)
	send("its next epoch", 7, 1, 0, fault.None)
	send("no producer", record.NoProducer, 0, 0, fault.None)

	shortage = nil
	send("a batch after the refused ones", 300, 0, 2, fault.UnknownProducer)
	for seq := range record.Sequence(3) {
		send("the retries", 300, 0, seq, fault.None)
	}

	shortage, now = refused, now.Add(24*time.Hour)
	send("the batch that starts a sweep", 301, 0, 0, fault.None)
	send("before the expiry", 302, 0, 0, refused)
	now = now.Add(producer.ExpiryMs * time.Millisecond)
	send("the batch that starts the next sweep", 302, 0, 0, fault.None)
	send("after the expiry", 303, 0, 0, fault.None)
}
