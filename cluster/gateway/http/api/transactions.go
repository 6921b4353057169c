package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type listedTransaction struct {
	ID          string                        `json:"id"`
	State       string                        `json:"state"`
	Producer    record.ProducerID             `json:"producer"`
	Epoch       record.ProducerEpoch          `json:"epoch"`
	ClientID    string                        `json:"client_id"`
	StartMs     int64                         `json:"start_ms"`
	AgeMs       int64                         `json:"age_ms"` // -1 unless it is open
	TimeoutMs   int64                         `json:"timeout_ms"`
	Coordinator record.MemberID               `json:"coordinator"`
	Partitions  map[string][]record.Partition `json:"partitions"`
}

// heldPartition is a partition of a transaction. Read-committed consumers stop at FirstOffset, which is -1 if it has no record there.
type heldPartition struct {
	Topic       string           `json:"topic"`
	Partition   record.Partition `json:"partition"`
	FirstOffset record.Offset    `json:"first_offset"`
	HeldBack    int64            `json:"held_back"` // offsets from there to the end, of all producers
	Error       string           `json:"error,omitempty"`
}

// hangingTransaction is open in a partition, and unknown to every coordinator (KIP-664).
type hangingTransaction struct {
	Topic       string               `json:"topic"`
	Partition   record.Partition     `json:"partition"`
	Producer    record.ProducerID    `json:"producer"`
	Epoch       record.ProducerEpoch `json:"epoch"`
	FirstOffset record.Offset        `json:"first_offset"`
	LastWriteMs int64                `json:"last_write_ms"`
}

func transactionEnded(d broker.DescribedTransaction) bool {
	return !client.TransactionDescription{State: d.State}.Open()
}

func (c call) summarizeTransaction(d broker.DescribedTransaction) listedTransaction {
	s := listedTransaction{
		ID: d.ID, State: d.State, Producer: d.Producer, Epoch: d.Epoch, ClientID: d.ClientID, StartMs: d.StartMs, AgeMs: -1,
		TimeoutMs: d.Timeout.Milliseconds(), Coordinator: d.Coordinator, Partitions: map[string][]record.Partition{},
	}
	if !transactionEnded(d) && d.StartMs >= 0 {
		s.AgeMs = max(c.Now().UnixMilli()-d.StartMs, 0)
	}
	for _, p := range sortedPartitions(d.Partitions) {
		s.Partitions[p.Topic] = append(s.Partitions[p.Topic], p.Partition)
	}
	return s
}

func sortedPartitions(all []broker.PartitionName) []broker.PartitionName {
	return slices.SortedFunc(slices.Values(all), func(a, b broker.PartitionName) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// listTransactions lists the open transactions, the oldest first.
func (c call) listTransactions() error {
	all, err := awaitResult(c.Context(), func(done func([]broker.DescribedTransaction, error)) {
		c.Port.ListTransactions(c.Who, c.soon(), done)
	})
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, transactionEnded)
	slices.SortStableFunc(all, func(a, b broker.DescribedTransaction) int { return cmp.Compare(a.StartMs, b.StartMs) })
	return respondWithPage(c, "transactions", all, func(d broker.DescribedTransaction) string {
		topics := mapped(d.Partitions, func(p broker.PartitionName) string { return p.Topic })
		return strings.Join(append(slices.Compact(topics), d.ID, d.ClientID), " ")
	}, c.summarizeTransaction)
}

func (c call) transaction() (broker.DescribedTransaction, error) {
	found, err := broker.Await(c.Context(), func(done func([]broker.DescribedTransaction)) {
		c.Port.DescribeTransactions(c.Who, []string{c.PathValue("id")}, c.soon(), done)
	})
	if err != nil {
		return broker.DescribedTransaction{}, err
	}
	return found[0], found[0].Err
}

// showTransaction responds even if a partition does not, since that may be why the transaction stays open.
func (c call) showTransaction() error {
	d, err := c.transaction()
	if err != nil {
		return err
	}
	wanted := sortedPartitions(d.Partitions)
	producers, err := broker.Await(c.Context(), func(done func([]broker.DescribedProducers)) {
		c.Port.DescribeProducers(c.Who, wanted, c.soon(), done)
	})
	if err != nil {
		return err
	}
	ends, err := c.lookUp(wanted, broker.TimestampLatest, false)
	if err != nil {
		return err
	}
	holds := make([]heldPartition, len(wanted))
	for i, p := range wanted {
		holds[i] = heldPartition{Topic: p.Topic, Partition: p.Partition, FirstOffset: -1}
		for _, active := range producers[i].Active {
			if active.ID == d.Producer && active.Open >= 0 {
				holds[i].FirstOffset, holds[i].HeldBack = active.Open, int64(ends[i].Offset-active.Open)
			}
		}
		if err := cmp.Or(producers[i].Err, ends[i].Err); err != nil {
			holds[i].HeldBack, holds[i].Error = -1, err.Error()
		}
	}
	return c.JSON(http.StatusOK, struct {
		listedTransaction
		Holds []heldPartition `json:"holds"`
	}{c.summarizeTransaction(d), holds})
}

// abortTransaction takes start_ms, so that a caller who has looked at one transaction does not abort its successor.
func (c call) abortTransaction() error {
	var body struct {
		StartMs *int64 `json:"start_ms"`
	}
	if err := c.Decode(&body, `{"start_ms":1769860800000}`); err != nil {
		return err
	}
	d, err := c.transaction()
	if err != nil {
		return err
	}
	if body.StartMs != nil && *body.StartMs != d.StartMs {
		return fault.New(fault.InvalidTransactionState, "that transaction of %q has ended meanwhile", d.ID).WithHint("nothing was aborted")
	}
	return c.doneUnless(awaitChange(c.Context(), func(done func(error)) { c.Port.AbortTransaction(c.Who, d.ID, c.by(), done) }))
}

// hanging needs op on the cluster, and returns the hanging transactions in the topics that the caller may read.
func (c call) hanging(op access.Operation) (visible []hangingTransaction, _ error) {
	if err := c.Need(op); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), requestTimeout/2)
	defer cancel()
	all, err := c.Admin.Hanging(ctx)
	if err != nil { // its text may name a topic that the caller may not describe
		return nil, fault.New(fault.LeaderNotAvailable, "not all partitions and coordinators have reported their transactions").
			WithHint("see `millstream cluster health`")
	}
	for _, o := range all {
		if c.Port.Operations(c.Who, topicNamed(o.Topic)).Has(access.Read) {
			visible = append(visible, hangingTransaction{o.Topic, o.Partition, o.Producer, o.Epoch, o.First, o.LastWriteMs})
		}
	}
	return visible, nil
}

func (c call) listHanging() error {
	all, err := c.hanging(access.Describe)
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"transactions": listed(all)})
}

// abortHanging looks again first: aborting a transaction that a coordinator knows in one partition would break its atomicity.
func (c call) abortHanging() error {
	var h hangingTransaction
	if err := c.Decode(&h, "an item of GET /api/v1/hanging-transactions"); err != nil {
		return err
	}
	all, err := c.hanging(access.Alter)
	if err != nil {
		return err
	}
	if !slices.Contains(all, h) {
		return fault.New(fault.InvalidTransactionState, "no such transaction hangs").WithHint("it may have continued or ended; list them again")
	}
	mark := broker.Mark{
		Who: c.Who, PartitionName: broker.PartitionName{Topic: h.Topic, Partition: h.Partition}, Deadline: c.by(),
		Marker: record.Marker{Producer: h.Producer, Epoch: h.Epoch, CoordinatorEpoch: record.NoEpoch},
	}
	return c.doneUnless(awaitChange(c.Context(), func(done func(error)) { c.Port.AbortInPartition(mark, done) }))
}
