//go:build integration

package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/tests/harness"
)

const (
	tellers    = 3
	partitions = 3
)

// posting is one half of a transfer. A teller's transfer N commits a debit, a credit, and the offset N for the teller's group.
type posting struct {
	Teller  int   `json:"teller"`
	N       int64 `json:"n"`
	Account int32 `json:"account"`
	Amount  int64 `json:"amount"`
	Aborted bool  `json:"aborted"`
}

// bank is transactional load.
type bank struct {
	acknowledged [tellers]atomic.Int64
	stop         func()
}

func openBank(t *testing.T, brokers string) *bank {
	createTopic(t, brokers, "debits", partitions)
	createTopic(t, brokers, "credits", partitions)
	ctx, cancel := context.WithCancel(t.Context())
	var working sync.WaitGroup
	b := &bank{stop: func() { cancel(); working.Wait() }}
	t.Cleanup(b.stop)
	for teller := range tellers {
		working.Go(func() {
			for n := int64(1); ctx.Err() == nil; n++ { // after an error the outcome is unknown, and a new producer takes the id
				c := dialTeller(t, brokers, teller)
				unhook := context.AfterFunc(ctx, c.Close)
				for b.transfer(ctx, c, posting{Teller: teller, N: n, Amount: 1 + rand.Int64N(100), Aborted: n%5 == 0}) == nil {
					n++
				}
				if unhook() {
					c.Close()
				}
			}
		})
	}
	b.awaitMore(t)
	return b
}

func dialTeller(t *testing.T, brokers string, teller int) *kgo.Client {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 5) // the last that names topics
	return dial(t, brokers, kgo.TransactionalID(fmt.Sprint("teller-", teller)), kgo.MaxVersions(versions))
}

func (b *bank) transfer(ctx context.Context, c *kgo.Client, p posting) error {
	if err := c.BeginTransaction(); err != nil {
		return err
	}
	for _, topic := range []string{"debits", "credits"} {
		p.Account, p.Amount = rand.Int32N(10), -p.Amount
		value, _ := json.Marshal(p)
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p.Account % partitions, Value: value}).FirstErr(); err != nil {
			return err
		}
	}
	err := commitInTransaction(ctx, c, fmt.Sprint("teller-", p.Teller), p.N)
	if err == nil {
		err = c.EndTransaction(ctx, kgo.TransactionEndTry(!p.Aborted))
	}
	if err == nil && !p.Aborted {
		b.acknowledged[p.Teller].Store(p.N)
	}
	return err
}

func commitInTransaction(ctx context.Context, c *kgo.Client, name string, offset int64) (err error) {
	q := kmsg.NewTxnOffsetCommitRequest()
	if q.ProducerID, q.ProducerEpoch, err = c.ProducerID(ctx); err != nil {
		return err
	}
	q.TransactionalID, q.Group = name, name
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: "debits", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
	}
	r, err := q.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode)
}

// awaitMore waits until every teller has got further, and returns the last acknowledged transfer of each.
func (b *bank) awaitMore(t *testing.T) (last [tellers]int64) {
	for i := range last {
		from := b.acknowledged[i].Load()
		harness.Await(t, limit, func() bool { return b.acknowledged[i].Load() >= from+6 }, "transfers of teller %d", i)
		last[i] = b.acknowledged[i].Load()
	}
	return last
}

// audit lists the transfers that are not whole, and the tellers that lack acknowledged ones.
func audit(t *testing.T, brokers string, atLeast [tellers]int64) (faults []string) {
	amounts, last := map[[2]int64][]int64{}, [tellers]int64{}
	for _, r := range append(read(t, brokers, "debits"), read(t, brokers, "credits")...) {
		var p posting
		if check(t, json.Unmarshal(r.Value, &p)); p.Aborted {
			faults = append(faults, fmt.Sprintf("%+v is visible", p))
		}
		id := [2]int64{int64(p.Teller), p.N}
		amounts[id], last[p.Teller] = append(amounts[id], p.Amount), max(last[p.Teller], p.N)
	}
	for id, a := range amounts {
		if len(a) != 2 || a[0]+a[1] != 0 {
			faults = append(faults, fmt.Sprintf("transfer %v has the amounts %v", id, a))
		}
	}
	for teller, n := range last {
		if offset := committed(t, brokers, fmt.Sprint("teller-", teller), "debits")[0].At; offset != n || n < atLeast[teller] {
			faults = append(faults, fmt.Sprintf("teller %d has transfer %d, offset %d, and had got to %d", teller, n, offset, atLeast[teller]))
		}
	}
	return faults
}

func committed(t *testing.T, brokers, group, topic string) map[int32]kadm.OffsetResponse {
	c := dial(t, brokers)
	defer c.Close()
	offsets, err := kadm.NewClient(c).FetchOffsets(kadm.RequireStable(within(t)), group)
	check(t, errors.Join(err, offsets.Error()))
	return offsets[topic]
}

// copyCredits runs a group that copies credits at least once, without transactions.
func copyCredits(t *testing.T, brokers string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	c := dial(t, brokers, kgo.ConsumerGroup("copier"), kgo.InstanceID("only"), kgo.ConsumeTopics("credits"), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var working sync.WaitGroup
	working.Go(func() {
		for ctx.Err() == nil {
			records := c.PollFetches(ctx).Records()
			var copies []*kgo.Record
			for _, r := range records {
				copies = append(copies, &kgo.Record{Topic: "copies", Partition: r.Partition, Value: r.Value})
			}
			if c.ProduceSync(ctx, copies...).FirstErr() != nil {
				return
			}
			_ = c.CommitRecords(ctx, records...) // the next commit covers them
		}
	})
	stop = sync.OnceFunc(func() { cancel(); c.Close(); working.Wait() })
	t.Cleanup(stop)
	return stop
}

// uncopied returns the credits without a copy, and counts the copies without a credit.
func uncopied(t *testing.T, brokers string) (credits []*kgo.Record, orphans int) {
	copies := map[string]bool{}
	for _, r := range read(t, brokers, "copies") {
		copies[string(r.Value)] = true
	}
	for _, r := range read(t, brokers, "credits") {
		if !copies[string(r.Value)] {
			credits = append(credits, r)
		}
		delete(copies, string(r.Value))
	}
	return credits, len(copies)
}
