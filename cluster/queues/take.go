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

	// turnTime is how long one partition is waited for before others are asked: one without a leader holds up nobody.
	turnTime = 100 * time.Millisecond
	// lookTime is how often a take that waits looks whether the topic has grown, which costs no message, and asks the
	// partitions again that have refused it.
	lookTime = time.Second
)

// taking is one take. At most one request is under way at each partition: a real one, or a watch, which takes nothing.
type taking struct {
	target
	ask   stream.Take
	until time.Time
	waits bool

	seats   []seat
	turn    int   // the partition whose real request is waited for; -1: none
	ready   []int // partitions that have said that they have records, oldest first
	trouble error // of the partition that has refused last

	mu      sync.Mutex
	over    bool
	replies chan reply // has room for one of each partition
}

// seat is what a take knows of a partition.
type seat struct {
	state  seatState
	cancel func()
	spread bool // the take has given it the queue
}

type seatState uint8

const (
	seatFree    seatState = iota // it is to be watched
	seatAsked                    // a request is under way
	seatReady                    // it waits for its turn
	seatEmpty                    // it had nothing when the wait was over
	seatRefused                  // it is left alone until the next look
)

type reply struct {
	partition int
	watch     bool
	taken     broker.Taken
	err       error
}

// Take implements client.QueueTransport. It begins with a partition that chance picks, so each has its share whatever the others
// hold. It may return none before the wait is over, when the topic has grown.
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
	k := &taking{
		target: t, until: time.Now().Add(min(r.MaxWait, maxTakeWait)), seats: make([]seat, n), turn: -1, replies: make(chan reply, n),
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

func (k *taking) run(ctx context.Context) ([]client.QueueDelivery, error) {
	look, late := time.NewTicker(lookTime), time.NewTimer(turnTime)
	defer look.Stop()
	defer late.Stop()
	for {
		if k.advance() {
			late.Reset(turnTime)
		}
		if k.count(seatAsked) == 0 { // the wait is over, or all have refused
			return nil, k.outcome()
		}
		select {
		case r := <-k.replies:
			if len(r.taken.Deliveries) > 0 && r.err == nil {
				return k.hand(ctx, r)
			}
			if err := k.note(ctx, r); err != nil {
				return nil, err
			}
		case <-late.C:
			k.turn = -1
		case <-look.C:
			if k.look() {
				return nil, k.outcome()
			}
		case <-k.Stop:
			return nil, fault.New(fault.Closing, "the member is closing").WithHint("take again in a moment, or at another member")
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// advance asks the next partition that is ready for records, and reports that. Where none is, it watches all.
func (k *taking) advance() (turned bool) {
	if k.turn >= 0 {
		return false
	}
	if len(k.ready) > 0 {
		k.turn, k.ready = k.ready[0], k.ready[1:]
		k.send(k.turn, false)
		return true
	}
	for p := range k.seats {
		if k.seats[p].state == seatFree {
			k.send(p, len(k.seats) > 1)
		}
	}
	return false
}

// send asks a partition. With only one there is nothing to choose, so the real request waits, in turn with those of others.
func (k *taking) send(p int, watch bool) {
	ask := k.ask
	if watch {
		ask.Records = 0
	}
	if watch || len(k.seats) == 1 {
		ask.Wait = max(time.Until(k.until), 0)
	}
	k.seats[p].state = seatAsked
	k.seats[p].cancel = k.Port.Take(k.at(record.Partition(p), ask.Wait+answerTime), ask, func(a broker.Taken, err error) {
		r := reply{p, watch, a, err}
		k.mu.Lock()
		over := k.over
		if !over {
			k.replies <- r
		}
		k.mu.Unlock()
		if over {
			k.giveBack(r)
		}
	})
}

// note takes a reply without records. The error ends the take.
func (k *taking) note(ctx context.Context, r reply) error {
	s := &k.seats[r.partition]
	s.state = seatFree
	if k.turn == r.partition {
		k.turn = -1
	}
	err := r.err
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
		s.state, k.trouble = seatRefused, err
	case r.watch && r.taken.Ready:
		s.state, k.ready = seatReady, append(k.ready, r.partition)
	case !time.Now().Before(k.until):
		s.state = seatEmpty
	}
	return nil
}

// outcome is the error of a take without records. Who waits hears nothing of trouble that passes while other partitions serve;
// who does not wait must not take it for an empty queue.
func (k *taking) outcome() error {
	refused := k.count(seatRefused)
	if refused == 0 || k.waits && refused < len(k.seats) && fault.CodeOf(k.trouble).Retryable() {
		return nil
	}
	return k.trouble
}

// look has the partitions that have refused asked again while there is time. It reports whether the caller had better ask anew:
// the topic has grown, or the wait is over and some partitions are silent, while nobody watches the others.
func (k *taking) look() (anew bool) {
	if !time.Now().Before(k.until) {
		return k.waits && k.count(seatEmpty) > 0
	}
	for p := range k.seats {
		if k.seats[p].state == seatRefused {
			k.seats[p].state = seatFree
		}
	}
	t, err := k.Port.Topic(k.Who, broker.TopicRef{ID: k.topic.ID})
	return err == nil && len(t.Partitions) > len(k.seats)
}

// deleted tells a topic that is gone from one that a leader has not heard of yet.
func (k *taking) deleted() bool {
	_, err := k.Port.Topic(k.Who, broker.TopicRef{ID: k.topic.ID})
	return err != nil
}

func (k *taking) count(state seatState) (n int) {
	for _, s := range k.seats {
		if s.state == state {
			n++
		}
	}
	return n
}

// hand gives the caller the records of a reply, with bytes of their own, unless it has gone.
func (k *taking) hand(ctx context.Context, r reply) ([]client.QueueDelivery, error) {
	k.seats[r.partition].state = seatFree
	waits := k.ackWaits(ctx, r)
	if err := ctx.Err(); err != nil {
		k.giveBack(r)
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

// ackWaits is the ack wait by the number of the delivery. A reply tells only the first, so the partition is asked when there are
// later ones.
func (k *taking) ackWaits(ctx context.Context, r reply) []time.Duration {
	if slices.ContainsFunc(r.taken.Deliveries, func(d queue.Delivery) bool { return d.Count > 1 }) {
		has, err := k.describe(ctx, []record.Partition{record.Partition(r.partition)}, 0)
		if err == nil && len(has[0].value.Config.Backoff) > 0 {
			return has[0].value.Config.Backoff
		}
	}
	return []time.Duration{r.taken.AckWait}
}

// end gives up what is under way. It waits for nothing: replies that come later give their records back themselves.
func (k *taking) end() {
	k.mu.Lock()
	k.over = true
	k.mu.Unlock()
	for len(k.replies) > 0 {
		k.giveBack(<-k.replies)
	}
	for _, s := range k.seats {
		if s.state == seatAsked {
			s.cancel()
		}
	}
}

// giveBack has records delivered again that reach nobody. Where that fails they come after their ack wait.
func (t target) giveBack(r reply) {
	if len(r.taken.Deliveries) == 0 {
		return
	}
	back := stream.Settle{Name: t.name}
	for _, d := range r.taken.Deliveries {
		back.Settlements = append(back.Settlements, queue.Settlement{Offset: d.Offset, Outcome: queue.Unsent, Count: d.Count})
	}
	t.Port.Settle(t.at(record.Partition(r.partition), answerTime), back, func(stream.Done, error) {})
}
