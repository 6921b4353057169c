package kafka

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// twoTransactors is a log in which producer 1 aborts, then commits, and producer 2 commits in between.
func twoTransactors(t testing.TB) (batches [][]byte, aborted []abortedTransaction) {
	of := func(p record.ProducerID, value string) []byte {
		return frame(t, record.CodecNone, host.Transactor{ID: "t", Producer: p}, 0, value)[state.FrameRoom:]
	}
	marker := func(p record.ProducerID, commit bool) []byte {
		return record.Marker{Producer: p, Commit: commit}.Frame(0, 1)
	}
	batches = [][]byte{of(1, "no"), of(2, "a"), of(1, "no"), of(1, "no"), marker(1, false), marker(2, true), of(1, "b"), marker(1, true)}
	for i, b := range batches {
		record.Batch(b).SetBaseOffset(record.Offset(i))
	}
	return batches, []abortedTransaction{{ProducerID: 1, FirstOffset: 0}}
}

// Goal: a task gets whole, sound batches without aborted records, and can step over those. Method: one log, cut and spoilt in turn.
func TestReadable(t *testing.T) {
	batches, aborted := twoTransactors(t)
	log, two := slices.Concat(batches...), len(batches[0])+len(batches[1])
	with := func(at int, b byte) []byte { return slices.Concat(log[:at], []byte{b}, log[at+1:]) }
	for name, c := range map[string]struct {
		sent    []byte
		aborted []abortedTransaction
		want    string
		code    fault.Code
	}{
		"all":                {log, aborted, "[a b] 8", fault.None},
		"nothing is aborted": {log, nil, "[no a no no b] 8", fault.None},
		"begun earlier":      {log[two:], aborted, "[b] 8", fault.None},
		"only aborted":       {batches[0], aborted, "[] 1", fault.None},
		"cut in a header":    {log[:two+9], aborted, "[a] 2", fault.None},
		"cut in the records": {log[:two-1], aborted, "[] 1", fault.None},
		"damage later":       {with(two+62, 0xff), aborted, "[a] 2", fault.None},
		"damage first":       {with(62, 0xff), aborted, "[] 0", fault.CorruptRecord},
		"old format":         {with(magicAt, 1)[:30], nil, "[] 0", fault.UnsupportedFormat},
	} {
		before := slices.Clone(c.sent)
		got, err := readable(c.sent, c.aborted)
		same(t, name, fmt.Sprint(valuesOf(t, got)), c.want)
		same(t, name, fault.CodeOf(err), c.code)
		same(t, name+" left the bytes alone", bytes.Equal(before, c.sent), true)
	}
	got, _ := readable(log, nil)
	same(t, "not copied", len(got) == 1 && &got[0][0] == &log[0], true)
}

// Goal: whatever a broker sends, only whole and sound batches come of it. Method: any bytes.
func FuzzReadable(f *testing.F) {
	batches, _ := twoTransactors(f)
	f.Add(slices.Concat(batches...), int64(1), int64(0))
	f.Fuzz(func(t *testing.T, sent []byte, producer, first int64) {
		got, _ := readable(sent, []abortedTransaction{{ProducerID: producer, FirstOffset: first}})
		for _, rest := range got {
			for len(rest) > 0 {
				b, behind, err := record.Next(rest)
				if rest = behind; err != nil || b.Check() != nil {
					t.Fatalf("no sound batch: %v", err)
				}
			}
		}
	})
}

func waiting(number record.Partition, from record.Offset, deadline time.Time) *waiter {
	f := host.Fetch{Partition: host.Partition{Topic: "t", Number: number}, From: from, Committed: true}
	return &waiter{Fetch: f, deadline: deadline, answered: make(chan struct{}, 1)}
}

// Goal: no fetch stands behind a long wait. Method: take the lanes one by one, and look at how long each would wait.
func TestLastLaneWaitsBriefly(t *testing.T) {
	o, now := &poller{}, time.Now()
	var waits []time.Duration
	for lane := range lanes {
		o.busy[lane], o.queue = true, []*waiter{waiting(0, 0, now.Add(time.Hour))}
		_, wait, _ := o.take(now)
		waits = append(waits, wait)
	}
	same(t, "waits", [3]time.Duration(waits[lanes-3:]), [3]time.Duration{roundTime, middlePoll, shortPoll})
}

// Goal: a fetch whose records did not fit into a response is not told that there are none, however late it is. Method: a response
// with records for the first partition, of which the second is behind and the third at its end.
func TestCrowdedFetchGoesFirst(t *testing.T) {
	batches, _ := twoTransactors(t)
	now := time.Now()
	served, behind, atEnd, other := waiting(0, 0, now), waiting(1, 0, now), waiting(2, 9, now), waiting(3, 0, now)
	resp := &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{
		{Partition: 0, LastStableOffset: 9, RecordBatches: batches[1]}, {Partition: 1, LastStableOffset: 9}, {Partition: 2, LastStableOffset: 9},
	}}}}
	o, all := &poller{queue: []*waiter{other}}, []*waiter{served, behind, atEnd}
	o.settle(all, distribute(all, resp), now)
	same(t, "answered", [3]int{len(served.answered), len(behind.answered), len(atEnd.answered)}, [3]int{1, 0, 1})
	same(t, "queue", [2]*waiter(o.queue), [2]*waiter{behind, other})
	distribute([]*waiter{other}, resp)
	same(t, "left out of the answer", fault.CodeOf(other.got.Err), fault.RequestTimedOut)
}
