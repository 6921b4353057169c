package partitiontest

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: only who still leads tells a producer that its sequence is wrong: another may have taken the batches in between. Method: a
// gap from an unknown and from a known producer, at a leader with its followers and at one that is cut off.
func TestCutOffLeaderJudgesNobody(t *testing.T) {
	for sent, want := range []fault.Code{fault.UnknownProducer, fault.OutOfOrderSequence} {
		c := scripted(t, Options{Seed: 7})
		l := c.leader()
		answer := func(seq record.Sequence) error {
			var b record.Builder
			b.Stamp(7, 0, seq)
			got := c.produceIn(t, &b, l, -1, "v", 30*time.Second)
			c.await(t, "the answer", func() bool { return got.Req != 0 })
			return got.Err
		}
		for seq := range record.Sequence(sent) {
			if err := answer(seq); err != nil {
				t.Fatal(err)
			}
		}
		if err := answer(5); fault.CodeOf(err) != want {
			t.Errorf("the leader says %v, want %v", err, want)
		}
		c.net.isolated[l.id] = true
		if err := answer(5); fault.CodeOf(err) != fault.NotLeader {
			t.Errorf("cut off it says %v", err)
		}
	}
}
