//go:build integration

package real

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// transfer is known by the place of its order.
type transfer struct{ queue, number int64 }

type booking struct{ number, amount int64 }

// ledger is what a reader has seen of the accounts. Partitions are not read in step, but each has one booking of every transfer,
// in the order of its queue. So the sum is taken whenever all have brought their next.
type ledger struct {
	mu      sync.Mutex
	waiting [queues][partitions][]booking
	booked  [queues]int64     // the number of the next transfer
	acked   [queues]int64     // after the last that was acknowledged
	told    map[transfer]bool // that were acknowledged
	read    [partitions]int64
	faults  []string
}

func (l *ledger) fault(format string, args ...any) {
	l.faults = append(l.faults, fmt.Sprintf(format, args...))
}

func (l *ledger) take(r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.read[r.Partition] = r.Offset + 1; r.Attrs.IsControl() {
		return
	}
	var queue int
	var b booking
	if _, err := fmt.Sscan(string(r.Value), &queue, &b.number, &b.amount); err != nil {
		l.fault("%d@%d is no booking: %v", r.Partition, r.Offset, err)
		return
	}
	of := &l.waiting[queue]
	of[r.Partition] = append(of[r.Partition], b)
	if slices.ContainsFunc(of[:], func(w []booking) bool { return len(w) == 0 }) {
		return
	}
	sum, want := int64(0), l.booked[queue]
	for p := range of {
		b, of[p] = of[p][0], of[p][1:]
		sum += b.amount
		if b.number < want {
			l.fault("transfer %d/%d is twice in partition %d", queue, b.number, p)
		} else if b.number > want {
			l.fault("transfer %d/%d is lost in partition %d", queue, want, p)
		}
	}
	if sum != 0 {
		l.fault("the sum changes by %d with transfer %d/%d", sum, queue, want)
	}
	l.booked[queue]++
}

func (l *ledger) ack(t transfer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.told[t] {
		l.fault("transfer %d/%d was acknowledged twice", t.queue, t.number)
	}
	if l.told == nil {
		l.told = map[transfer]bool{}
	}
	l.told[t], l.acked[t.queue] = true, max(l.acked[t.queue], t.number+1)
}

// close compares a ledger that has seen everything with where the tellers would continue, and returns all faults.
func (l *ledger) close(next [queues]int64) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for queue, booked := range l.booked {
		if slices.ContainsFunc(l.waiting[queue][:], func(w []booking) bool { return len(w) > 0 }) {
			l.fault("transfer %d/%d is torn", queue, booked)
		}
		if booked < l.acked[queue] {
			l.fault("transfer %d/%d was acknowledged and is not there", queue, booked)
		}
		if booked != next[queue] {
			l.fault("queue %d is booked up to %d and goes on at %d", queue, booked, next[queue])
		}
	}
	return l.faults
}

// follow reads the accounts into the ledger. What it returns waits until it has read up to their ends, and stops.
func (l *ledger) follow(t *testing.T, address string, sees kgo.IsolationLevel) (finish func(kadm.ListedOffsets)) {
	c := connect(t, address, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(sees),
		kgo.KeepControlRecords(), kgo.RetryBackoffFn(soon))
	var running sync.WaitGroup
	running.Go(func() {
		for f := kgo.Fetches(nil); !f.IsClientClosed(); f = c.PollFetches(context.Background()) {
			f.EachRecord(l.take)
		}
	})
	stop := sync.OnceFunc(func() { c.Close(); running.Wait() })
	t.Cleanup(stop)
	return func(ends kadm.ListedOffsets) {
		ends.Each(func(end kadm.ListedOffset) {
			harness.Await(t, limit, func() bool {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.read[end.Partition] >= end.Offset
			}, "the reader to get to %d@%d", end.Partition, end.Offset)
		})
		stop()
	}
}

// bank is tellers at work, and the ledger of a read_committed consumer.
type bank struct {
	ledger
	t       *testing.T
	address string
	tellers [queues]*teller
	ordered [queues]int64
}

// order keeps far more orders waiting than a round gets done.
func (b *bank) order() {
	c := connect(b.t, b.address, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(2048), kgo.RetryBackoffFn(soon))
	defer c.Close()
	var more []*kgo.Record
	b.mu.Lock()
	for queue := range b.ordered {
		for ; b.ordered[queue] < b.acked[queue]+20_000; b.ordered[queue]++ {
			more = append(more, &kgo.Record{Topic: ordersTopic, Partition: int32(queue)})
		}
	}
	b.mu.Unlock()
	if err := c.ProduceSync(b.t.Context(), more...).FirstErr(); err != nil {
		b.t.Fatal(err)
	}
}

// work waits until each teller has made n more transfers. One that has ended is restarted, as its supervisor would.
func (b *bank) work(n int64) {
	var from [queues]int64
	for i, p := range b.tellers {
		if p != nil {
			from[i] = p.acked.Load()
		}
	}
	harness.Await(b.t, limit, func() bool {
		done := true
		for i, p := range b.tellers {
			if p == nil || !p.running() {
				if p != nil && p.log.Len() > 0 {
					b.t.Logf("%s has ended: %s", tellerName(i), &p.log)
				}
				b.tellers[i], from[i] = startTeller(b.t, i, b.address, b.ack), 0
			}
			done = done && b.tellers[i].acked.Load() >= from[i]+n
		}
		return done
	}, "the tellers to work")
}

// shut kills the tellers, takes their ids so that what they left open ends, and says where the accounts end and the queues
// continue.
func (b *bank) shut(admin *kadm.Client) (ends kadm.ListedOffsets, next [queues]int64) {
	ctx, cancel := context.WithTimeout(b.t.Context(), limit)
	defer cancel()
	for i, p := range b.tellers {
		p.kill()
		c := connect(b.t, b.address, kgo.TransactionalID(tellerName(i)))
		_, _, err := c.ProducerID(ctx)
		if c.Close(); err != nil {
			b.t.Fatal(err)
		}
	}
	committed, err := admin.FetchOffsets(ctx, tellerGroup)
	if err != nil {
		b.t.Fatal(err)
	}
	committed.Each(func(o kadm.OffsetResponse) { next[o.Partition] = o.At })
	if ends, err = admin.ListEndOffsets(ctx, topic); err != nil || ends.Error() != nil {
		b.t.Fatal(err, ends.Error())
	}
	return ends, next
}

// Goal: through kill -9 of the node and of its clients, the sum of all accounts never changes for a read_committed consumer, no
// transfer is there twice, and none that was acknowledged is lost. Method: two processes with franz-go take orders as a group and
// book them in transactions, over three partitions. Each round kills one of them and the node, in either order, while one reader
// follows. The negative control reads the same log uncommitted.
func TestBank(t *testing.T) {
	dir, address := t.TempDir(), harness.FreeAddress(t)
	rng := rand.New(rand.NewPCG(17, uint64(*kills)))
	options := []string{"--kafka-listen", address, "--groups-rebalance-delay", "0s"}
	s := harness.StartServer(t, dir, options...)
	create(t, address)
	c := connect(t, address, kgo.RetryBackoffFn(soon))
	defer c.Close()
	admin := kadm.NewClient(c)
	if _, err := admin.CreateTopic(t.Context(), queues, 1, nil, ordersTopic); err != nil {
		t.Fatal(err)
	}
	b := &bank{t: t, address: address}
	finish := b.follow(t, address, kgo.ReadCommitted())
	for round := range *kills {
		b.order()
		b.work(12 + rng.Int64N(30))
		b.tellers[rng.IntN(queues)].kill()
		if round%2 == 0 { // else its transaction is open when the node comes back
			b.work(1 + rng.Int64N(12))
		}
		s.Kill()
		s = harness.StartServer(t, dir, options...)
	}
	b.work(12)
	ends, next := b.shut(admin)
	finish(ends)
	if faults := b.close(next); len(faults) > 0 {
		t.Fatalf("%d faults, the first ones %q", len(faults), faults[:min(5, len(faults))])
	}
	t.Logf("%v transfers through %d kills of the node and as many of tellers", b.booked, *kills)

	var control ledger
	control.follow(t, address, kgo.ReadUncommitted())(ends)
	if found := strings.Join(control.close(next), "\n"); !strings.Contains(found, "is twice") || !strings.Contains(found, "the sum changes") {
		t.Errorf("a reader of uncommitted records finds only: %.500s", found)
	}
	s.Stop()
}

// Goal: the ledger also finds what no reader's isolation brings about. Method: feed it such bookings directly.
func TestLedgerFindsFaults(t *testing.T) {
	book := func(l *ledger, number int, in ...int32) {
		for _, p := range in {
			l.take(&kgo.Record{Partition: p, Value: fmt.Appendf(nil, "0 %d %d", number, p-1)})
		}
	}
	for want, happen := range map[string]func(*ledger){
		"":                       func(*ledger) {},
		"is lost":                func(l *ledger) { book(l, 2, 0, 1, 2) },
		"is torn":                func(l *ledger) { book(l, 1, 0) },
		"is not there":           func(l *ledger) { l.ack(transfer{0, 1}) },
		"was acknowledged twice": func(l *ledger) { l.ack(transfer{0, 0}) },
		"goes on at 1":           func(l *ledger) { book(l, 1, 0, 1, 2) },
	} {
		var l ledger
		book(&l, 0, 0, 1, 2)
		l.ack(transfer{0, 0})
		happen(&l)
		if found := strings.Join(l.close([queues]int64{1}), "\n"); !strings.Contains(found, want) || want == "" && found != "" {
			t.Errorf("found %q, want %q", found, want)
		}
	}
}
