package partition_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// batchAt is a batch of one record with the timestamp 1.
func batchAt(t testing.TB, offset record.Offset) record.Batch {
	b := record.Batch(frameOf(t, 1)[state.FrameRoom:])
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(77)
	return b
}

func keeping(end record.Offset, batches ...record.Batch) partition.Append {
	frame := make([]byte, state.FrameRoom)
	for _, b := range batches {
		frame = append(frame, b...)
	}
	return partition.Append{Req: 1, Acks: -1, Epoch: record.NoEpoch, Frame: frame, ExpectEnd: &end, Keep: true}
}

// keeper is a leader whose writes are durable at once.
type keeper struct {
	*partition.Replica
	view *segment.View
}

func (k *keeper) step(in partition.Input) (replies []partition.Reply) {
	eff := k.Step(time.UnixMilli(1000), in)
	if replies = eff.Replies; eff.View != nil {
		k.view = eff.View
	}
	for _, p := range eff.Persist {
		replies = append(replies, k.step(partition.Persisted{Token: p.Token})...)
	}
	return replies
}

func (k *keeper) want(t *testing.T, what string, in partition.Input, code fault.Code) partition.Reply {
	t.Helper()
	replies := k.step(in)
	if len(replies) != 1 || fault.CodeOf(replies[0].Err) != code {
		t.Fatalf("%s: %+v, want %v", what, replies, code)
	}
	return replies[0]
}

// read describes the batches from an offset on as offset/count@time.
func (k *keeper) read(t *testing.T, from record.Offset) string {
	t.Helper()
	chunks, ok := k.view.Cached(from, 1<<20)
	if !ok {
		t.Fatalf("offset %d is not in memory", from)
	}
	var all []string
	for _, rest := range chunks {
		for b, rest, err := record.Next(rest); err == nil; b, rest, err = record.Next(rest) {
			if b.Check() != nil || b.LeaderEpoch() != k.view.Epoch {
				t.Errorf("%s: %v", b, b.Check())
			}
			all = append(all, fmt.Sprintf("%d/%d@%d", b.BaseOffset(), b.Count(), b.MaxTimestampMs()))
		}
	}
	return strings.Join(all, " ")
}

// Goal: kept batches have their offsets and times and this log's epoch, and later appends follow them. Method: a start above 2^32, a gap
// above 2^31, a broker's timestamp and a trailing gap, in both kinds of topic.
func TestKeep(t *testing.T) {
	const start, far = 1 << 33, 1<<33 + 1<<32
	for _, stamps := range []bool{false, true} {
		k := &keeper{Replica: lead(t, partition.Config{Settings: partition.Settings{LogAppendTime: stamps}})}
		k.want(t, "the gap before the start", keeping(0, batchAt(t, start-1).AppendEmptied(nil)), fault.None)
		k.want(t, "the trim", partition.Trim{Req: 1, To: start}, fault.None)
		stamped := batchAt(t, far)
		stamped.StampAppendTime(7)
		copied := keeping(start, batchAt(t, start), stamped, batchAt(t, far+9).AppendEmptied(nil))
		if a := k.want(t, "the records", copied, fault.None); a.AppendTimeMs != -1 {
			t.Errorf("stamped with %d", a.AppendTimeMs)
		}
		if got, want := k.read(t, start), fmt.Sprintf("%d/1@1 %d/1@7 %d/0@1", start, far, far+9); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, want := k.read(t, far+1), fmt.Sprintf("%d/0@1", far+9); got != want {
			t.Errorf("in the trailing gap: got %s, want %s", got, want)
		}
		local, _ := appendOf(t, 1)
		if a := k.want(t, "a local record", local, fault.None); a.Base != far+10 || k.view.LogStart != start {
			t.Errorf("it has offset %d in a log that starts at %d", a.Base, k.view.LogStart)
		}
	}
}

// Goal: an append that would break the order of offsets, or the table of producers, changes nothing. Method: each fault after a good
// batch, on a log that ends at 6.
func TestKeepRejects(t *testing.T) {
	k := &keeper{Replica: lead(t, partition.Config{})}
	k.want(t, "the first", keeping(0, batchAt(t, 5)), fault.None)
	idempotent, transactional := batchAt(t, 8), batchAt(t, 8)
	idempotent.StampProducer(3, 0, 0)
	transactional.StampTransactional(3, 0, 0)
	marker := record.Batch(record.Marker{Producer: 3}.Frame(0, 1))
	marker.SetBaseOffset(8)
	for what, bad := range map[string]record.Batch{
		"the same offset": batchAt(t, 7), "a lower one": batchAt(t, 6), "a negative one": batchAt(t, -1),
		"the highest": batchAt(t, math.MaxInt64), "a producer": idempotent, "a transaction": transactional, "a marker": marker,
	} {
		k.want(t, what, keeping(6, batchAt(t, 7), bad), fault.InvalidRecord)
	}
	k.want(t, "before the end", keeping(6, batchAt(t, 5)), fault.InvalidRecord)
	k.want(t, "a retry", keeping(0, batchAt(t, 5)), fault.ConditionFailed)
	k.want(t, "after a copy that was lost", keeping(8, batchAt(t, 9)), fault.ConditionFailed)
	unconditional := keeping(6, batchAt(t, 7))
	unconditional.ExpectEnd = nil
	k.want(t, "no expected end", unconditional, fault.InvalidRequest)
	if k.view.LogEnd != 6 {
		t.Errorf("the log ends at %d", k.view.LogEnd)
	}
}

// Goal: no copy follows the fence of a promotion, even with the right end, until the promotion is given up. Method: copies of two epochs
// around a fence, one of them while the fence is not durable yet.
func TestKeepIsFenced(t *testing.T) {
	k := &keeper{Replica: lead(t, partition.Config{})}
	k.want(t, "before", keeping(0, batchAt(t, 5)), fault.None)
	pending := k.Step(time.UnixMilli(1000), partition.Fence{Req: 2, Producer: partition.MirrorProducer, Epoch: 1})
	k.want(t, "during", keeping(6, batchAt(t, 6)), fault.ProducerFenced)
	cut := k.want(t, "the fence", partition.Persisted{Token: pending.Persist[0].Token}, fault.None).Base
	if cut != 6 || k.view.MirrorFence != 1 {
		t.Errorf("the cut is %d, and the view has the fence %d", cut, k.view.MirrorFence)
	}
	k.want(t, "after", keeping(6, batchAt(t, 6)), fault.ProducerFenced)
	resumed := keeping(6, batchAt(t, 6))
	resumed.KeepEpoch = 1
	k.want(t, "in the next epoch", resumed, fault.None)
}
