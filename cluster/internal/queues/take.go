package queues

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits and times of a take.
const (
	defaultTakeBytes = 1 << 20
	maxTakeRecords   = 10_000
	maxTakeWait      = 5 * time.Minute

	// turnTimeout is how long a take waits for one partition before it tries others, so that a partition without a leader blocks no
	// worker.
	turnTimeout = 100 * time.Millisecond
	// recheckInterval is how often a waiting take checks whether the topic has grown, which needs no request, and retries the partitions
	// that returned an error.
	recheckInterval = time.Second
)

// pendingTake is the state of one take. Each partition has at most one request in flight: a real take, or a watch, which takes no
// records.
type pendingTake struct {
	target
	ask   stream.Take
	until time.Time
	waits bool

	partitions []partitionState
	turn       int   // the partition whose real take is awaited; -1: none
	ready      []int // partitions that have reported records, oldest first
	lastErr    error // the latest error of a partition

	mu      sync.Mutex
	over    bool
	replies chan reply // has room for one reply per partition
}

// partitionState is a take's state for one partition.
type partitionState struct {
	state  phase
	cancel func()
	spread bool // this take has copied the queue to the partition
}

type phase uint8

const (
	phaseIdle     phase = iota // it is to be watched
	phaseInFlight              // a request is in flight
	phaseReady                 // it waits for its turn
	phaseEmpty                 // it had nothing when the wait was over
	phaseFailed                // it returned an error, and is skipped until the next check
)

type reply struct {
	partition int
	watch     bool
	taken     broker.Taken
	err       error
}

// Take implements client.QueueTransport. It starts at a random partition, so that each gets its share regardless of the others'
// backlog. If the topic has grown, it may return no records before the wait is over.
func (c Caller) Take(ctx context.Context, r client.TakeRequest) ([]client.QueueDelivery, error) {
	if r.MaxRecords < 0 || r.MaxBytes < 0 || r.MaxWait < 0 {
		return nil, fault.New(fault.InvalidRequest, "a take of %d records and %d bytes cannot wait %s", r.MaxRecords, r.MaxBytes, r.MaxWait).
			WithHint("0 is the default of each")
	}
	t, err := c.find(r.QueueName, record.TopicID{})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	n := len(t.topic.Partitions)
	k := &pendingTake{
		target: t, until: time.Now().Add(min(r.MaxWait, maxTakeWait)), partitions: make([]partitionState, n),
		turn: -1, replies: make(chan reply, n),
		waits: r.MaxWait > 0, ask: stream.Take{
			Name: t.name, Records: min(max(r.MaxRecords, 1), maxTakeRecords), Holder: holder(c.Who),
			Bytes: min(cmp.Or(r.MaxBytes, defaultTakeBytes), broker.MaxAnswerBytes),
		},
	}
	defer k.end()
	k.ready = []int{rand.N(n)}
	got, err := k.run(ctx)
	if fault.CodeOf(err) == fault.UnknownTopicID { // deleted meanwhile
		if _, gone := c.find(r.QueueName, record.TopicID{}); gone != nil {
			return nil, gone
		}
		return nil, t.unknown()
	}
	return got, err
}

func holder(who broker.Who) string {
	return strings.ToValidUTF8(strings.TrimSpace(who.ClientID+" "+who.Remote), "?")
}

func (k *pendingTake) run(ctx context.Context) ([]client.QueueDelivery, error) {
	recheck, late := time.NewTicker(recheckInterval), time.NewTimer(turnTimeout)
	defer recheck.Stop()
	defer late.Stop()
	for {
		if k.advance() {
			late.Reset(turnTimeout)
		}
		if k.count(phaseInFlight) == 0 { // the wait is over, or all have failed
			return nil, k.outcome()
		}
		select {
		case r := <-k.replies:
			if len(r.taken.Deliveries) > 0 && r.err == nil {
				return k.deliver(ctx, r)
			}
			if err := k.note(ctx, r); err != nil {
				return nil, err
			}
		case <-late.C:
			k.turn = -1
		case <-recheck.C:
			if fault.CodeOf(k.lastErr) == fault.CorruptRecord { // damage stays, and the other partitions have had their turn
				return nil, k.lastErr
			}
			if k.recheck() {
				return nil, k.outcome()
			}
		case <-k.Stop:
			return nil, fault.New(fault.Closing, "the node is closing").WithHint("take again in a moment, or at another node")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// advance requests records from the next ready partition, and reports whether there was one. If none is ready, it watches all.
func (k *pendingTake) advance() (turned bool) {
	if k.turn >= 0 {
		return false
	}
	if len(k.ready) > 0 {
		k.turn, k.ready = k.ready[0], k.ready[1:]
		k.send(k.turn, false)
		return true
	}
	for p := range k.partitions {
		if k.partitions[p].state == phaseIdle {
			k.send(p, len(k.partitions) > 1)
		}
	}
	return false
}

// send sends a take or a watch to a partition. With a single partition there is nothing to choose, so the real take waits, in
// line with those of other workers.
func (k *pendingTake) send(p int, watch bool) {
	ask := k.ask
	if watch {
		ask.Records = 0
	}
	if watch || len(k.partitions) == 1 {
		ask.Wait = max(time.Until(k.until), 0)
	}
	k.partitions[p].state = phaseInFlight
	k.partitions[p].cancel = k.Port.Take(k.at(record.Partition(p), ask.Wait+responseTimeout), ask, func(a broker.Taken, err error) {
		r := reply{p, watch, a, err}
		k.mu.Lock()
		over := k.over
		if !over {
			k.replies <- r
		}
		k.mu.Unlock()
		if over {
			k.release(r)
		}
	})
}

// note handles a reply without records. An error ends the take.
func (k *pendingTake) note(ctx context.Context, r reply) error {
	s := &k.partitions[r.partition]
	s.state = phaseIdle
	if k.turn == r.partition {
		k.turn = -1
	}
	err := r.err
	if r.taken.Hold == queue.HeldPriority {
		return stream.PinnedQueueError(k.name)
	}
	if fault.CodeOf(err) == fault.UnknownQueue {
		if r.partition == 0 || s.spread {
			return k.unknown()
		}
		s.spread = true
		if err = k.spread(ctx, []record.Partition{record.Partition(r.partition)}); err == nil {
			return nil
		}
		s.spread = false
	}
	switch code := fault.CodeOf(err); {
	case code == fault.UnknownQueue, code == fault.UnknownTopicID && k.deleted(), code == fault.AuthenticationFailed:
		return err
	case err != nil:
		s.state, k.lastErr = phaseFailed, err
	case r.watch && r.taken.Ready:
		s.state, k.ready = phaseReady, append(k.ready, r.partition)
	case !time.Now().Before(k.until):
		s.state = phaseEmpty
	}
	return nil
}

// outcome returns the error of a take without records. A waiting take hides a transient error while other partitions work. A take
// that does not wait reports it, so that it is not mistaken for an empty queue.
func (k *pendingTake) outcome() error {
	refused := k.count(phaseFailed)
	code := fault.CodeOf(k.lastErr)
	if refused == 0 || k.waits && refused < len(k.partitions) && code.Retryable() && code != fault.CorruptRecord {
		return nil
	}
	return k.lastErr
}

// recheck retries the failed partitions while there is time. It reports whether the caller should start a new take: either the topic
// has grown, or the wait is over and some partitions have not responded, while the others are no longer watched.
func (k *pendingTake) recheck() (anew bool) {
	if !time.Now().Before(k.until) {
		return k.waits && k.count(phaseEmpty) > 0
	}
	for p := range k.partitions {
		if k.partitions[p].state == phaseFailed {
			k.partitions[p].state = phaseIdle
		}
	}
	t, err := k.Port.Topic(k.Who, broker.TopicRef{ID: k.topic.ID})
	return err == nil && len(t.Partitions) > len(k.partitions)
}

// deleted distinguishes a deleted topic from one that a leader does not know yet.
func (k *pendingTake) deleted() bool {
	_, err := k.Port.Topic(k.Who, broker.TopicRef{ID: k.topic.ID})
	return err != nil
}

func (k *pendingTake) count(state phase) (n int) {
	for _, s := range k.partitions {
		if s.state == state {
			n++
		}
	}
	return n
}

// deliver returns copies of a reply's records, or releases them if the caller has gone.
func (k *pendingTake) deliver(ctx context.Context, r reply) ([]client.QueueDelivery, error) {
	k.partitions[r.partition].state = phaseIdle
	waits := k.ackWaits(ctx, r)
	if err := ctx.Err(); err != nil {
		k.release(r)
		return nil, err
	}
	out := make([]client.QueueDelivery, len(r.taken.Deliveries))
	for i, d := range r.taken.Deliveries {
		from := &r.taken.Records[i]
		rec := client.Record{
			Topic: k.topic.Name, Partition: record.Partition(r.partition), Offset: d.Offset, TimestampMs: from.TimestampMs,
			Key: from.Key, Value: from.Value, Headers: from.Headers,
		}
		out[i] = client.QueueDelivery{
			Record: rec.Clone(), TopicID: k.topic.ID, Deliveries: d.Count,
			AckWait: waits[min(max(d.Count, 1), len(waits))-1].Truncate(time.Millisecond),
		}
	}
	return out, nil
}

// ackWaits returns the ack waits, indexed by the number of the delivery. A reply has only the first, so the partition is queried
// if there are redeliveries.
func (k *pendingTake) ackWaits(ctx context.Context, r reply) []time.Duration {
	if slices.ContainsFunc(r.taken.Deliveries, func(d queue.Delivery) bool { return d.Count > 1 }) {
		has, err := k.describe(ctx, []record.Partition{record.Partition(r.partition)}, 0)
		if err == nil && len(has[0].value.Config.Backoff) > 0 {
			return has[0].value.Config.Backoff
		}
	}
	return []time.Duration{r.taken.AckWait}
}

// end cancels the requests in flight. It does not wait: later replies release their own records.
func (k *pendingTake) end() {
	k.mu.Lock()
	k.over = true
	k.mu.Unlock()
	for len(k.replies) > 0 {
		k.release(<-k.replies)
	}
	for _, s := range k.partitions {
		if s.state == phaseInFlight {
			s.cancel()
		}
	}
}

// release releases records that will reach no worker. If that fails, they are redelivered after their ack wait.
func (t target) release(r reply) {
	if len(r.taken.Deliveries) == 0 {
		return
	}
	back := stream.Settle{Name: t.name}
	for _, d := range r.taken.Deliveries {
		back.Settlements = append(back.Settlements, queue.Settlement{Offset: d.Offset, Outcome: queue.Unsent, Count: d.Count})
	}
	t.Port.Settle(t.at(record.Partition(r.partition), responseTimeout), back, func(stream.Done, error) {})
}
