package batch

import (
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// bench is a backlog with as much of a task around it as storing states needs.
type bench struct {
	taskRuntime
	*backlog
	written           writes
	retried, released int
}

func (*bench) Partition() record.Partition      { return 0 }
func (*bench) Now() time.Time                   { return time.Unix(1, 0) }
func (*bench) Resume(plan.Origin)               {}
func (b *bench) CountRetried(*plan.Node, error) { b.retried++ }

// writes counts the writes of each row.
type writes struct {
	plan.Rows
	counts map[string]int
}

func (writes) Get([]byte) ([]byte, bool, error) { return nil, false, nil }

func (w writes) Put(key, _ []byte) error {
	w.counts[string(key)]++
	return nil
}

func newBench(t *testing.T, actors, messageBytes int) *bench {
	b := &bench{written: writes{counts: map[string]int{}}}
	b.backlog = newBacklog(&operator{
		Config: Config{InFlight: 64}.withDefaults(), rt: b, states: b.written, plan: &plan.Mailbox{Source: &plan.Node{}},
	})
	for i := range actors {
		rec := b.o.encoder.Encode(&mailbox.Message{Kind: mailbox.Send, ID: strconv.Itoa(i), Payload: make([]byte, messageBytes)})
		if err := b.add(record.Offset(i), mailbox.AppendUnfinished(nil, rec), nil); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// Goal: results that grow suddenly stay near the limit, later batches are paced so that none is dropped, and each message takes effect
// once. Method: 64 batches that all return 256 KiB before the task applies one; the control has no limit.
func TestResultsFollowTheTask(t *testing.T) {
	const actors, allowed = 64, 2 << 20
	state := make([]byte, 256<<10)
	for _, limited := range []bool{true, false} {
		b, peak, results := newBench(t, actors, 10), 0, 0
		if limited {
			b.Fit(allowed)
		}
		for round := 0; b.Unfinished() > 0 && round < actors; round++ {
			before := b.retried
			for _, call := range b.Start(b.Now(), nil) {
				b.Ended(b.Now(), call.ID, []Result{{Steps: []Step{{}}, Changed: true, State: state, Release: func() { b.released++ }}}, nil)
				peak, results = max(peak, b.Held()), results+1
			}
			if dropped := b.retried > before; dropped != (limited && round == 0) {
				t.Errorf("limited %v: round %d has dropped %d results", limited, round, b.retried-before)
			}
			for b.Finishable(b.Now()) {
				if err := b.Finish(b.Now()); err != nil {
					t.Fatal(err)
				}
			}
			b.Flushed()
		}
		if (peak < 3*allowed) != limited || b.Held() != 0 || b.released != results {
			t.Errorf("limited %v: a peak of %d bytes, %d at the end; %d of %d results released", limited, peak, b.Held(), b.released, results)
		}
		for i := range actors {
			if n := b.written.counts[strconv.Itoa(i)]; n != 1 {
				t.Errorf("limited %v: the state of actor %d was written %d times", limited, i, n)
			}
		}
	}
}

// Goal: unfinished messages count, and stop the reading sooner on a node with little memory. Method: 2 MiB of them, with two limits.
func TestMessagesFollowTheTask(t *testing.T) {
	b := newBench(t, 8, 256<<10)
	for allowed, full := range map[int64]bool{2 << 20: true, 8 << 20: false} {
		if b.Fit(allowed); b.Full() != full || b.Held() < 2<<20 {
			t.Errorf("with %d bytes allowed and %d held, Full is %v", allowed, b.Held(), !full)
		}
	}
	b.Fit(2 << 20)
	if b.backOff(pop(&b.ready), b.Now().Add(time.Hour)); b.Full() {
		t.Error("an actor that waits for a retry stops the others at the usual limit")
	}
}
