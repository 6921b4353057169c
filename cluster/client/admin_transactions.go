package client

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// partitionsAtOnce is how many partitions one request for open transactions names.
const partitionsAtOnce = 256

// callAdmin calls an optional interface of the transport, and retries retryable errors.
func callAdmin[T, A any](ctx context.Context, c *Client, part func() (T, error), ask func(T) (A, error)) (a A, err error) {
	t, err := part()
	if err != nil {
		return a, err
	}
	err = c.retry(ctx, func() (err error) {
		a, err = ask(t)
		return err
	})
	return a, err
}

// StableGroupOffsets is like GroupOffsets, but waits while a transaction has a pending commit for one of the offsets (KIP-447).
// Error: fault.UnstableOffsetCommit if ctx ends first.
func (c *Client) StableGroupOffsets(ctx context.Context, group string, parts ...TopicPartition) ([]GroupOffset, error) {
	o, err := callAdmin(ctx, c, c.transactions, func(t TransactionTransport) ([]GroupOffset, error) {
		return t.StableOffsets(ctx, group, parts)
	})
	if len(parts) == 0 {
		sortOffsets(o)
	}
	return o, err
}

// Transactions describes all transactional ids, in ascending order. Like the other calls on transactions, it blocks.
func (c *Client) Transactions(ctx context.Context) ([]TransactionDescription, error) {
	return callAdmin(ctx, c, c.transactions, func(t TransactionTransport) ([]TransactionDescription, error) {
		return t.ListTransactions(ctx)
	})
}

// DescribeTransaction describes one transactional id. Error: fault.TransactionalIDNotFound.
func (c *Client) DescribeTransaction(ctx context.Context, id string) (TransactionDescription, error) {
	return callAdmin(ctx, c, c.transactions, func(t TransactionTransport) (TransactionDescription, error) {
		return t.DescribeTransaction(ctx, id)
	})
}

// AbortTransaction aborts the open transaction of an id and fences its producer, as its timeout would. It returns when consumers
// are no longer blocked by it. It is not retried, so that it cannot hit a later transaction. Errors:
// fault.TransactionalIDNotFound, fault.InvalidTransactionState if none is open.
func (c *Client) AbortTransaction(ctx context.Context, id string) error {
	t, err := c.transactions()
	if err != nil {
		return err
	}
	return t.AbortTransaction(ctx, id)
}

// OpenTransactions lists the transactions that block ReadCommitted consumers in the partitions of the named topics, or of all
// topics if none is named. The result is sorted by topic and partition. Error: fault.UnknownTopicOrPartition.
func (c *Client) OpenTransactions(ctx context.Context, topics ...string) ([]OpenTransaction, error) {
	described, err := c.Topics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	var open []OpenTransaction
	for _, d := range described {
		if d.Err != nil {
			return nil, d.Err
		}
		parts := make([]TopicPartition, len(d.Partitions))
		for n := range parts {
			parts[n] = TopicPartition{d.Name, record.Partition(n)}
		}
		for some := range slices.Chunk(parts, partitionsAtOnce) {
			o, err := callAdmin(ctx, c, c.transactions, func(t TransactionTransport) ([]OpenTransaction, error) {
				return t.OpenTransactions(ctx, some)
			})
			if err != nil && (len(topics) > 0 || !errors.Is(err, fault.UnknownTopicOrPartition)) { // otherwise the topic was deleted meanwhile
				return nil, err
			}
			open = append(open, o...)
		}
	}
	return open, nil
}

// HangingTransactions returns the open transactions that no coordinator knows of (KIP-664). No timeout ends them; only
// AbortInPartition does. Errors: those of OpenTransactions.
func (c *Client) HangingTransactions(ctx context.Context, topics ...string) ([]OpenTransaction, error) {
	before, err := c.OpenTransactions(ctx, topics...)
	if err != nil || len(before) == 0 {
		return nil, err
	}
	all, err := c.Transactions(ctx)
	if err != nil {
		return nil, err
	}
	type share struct {
		TopicPartition
		producer record.ProducerID
	}
	known := map[share]bool{}
	for _, d := range all {
		for _, p := range d.Partitions {
			known[share{p, d.Producer}] = d.Open()
		}
	}
	suspects := map[share]record.Offset{}
	for _, o := range before {
		if s := (share{o.TopicPartition, o.Producer}); !known[s] {
			suspects[s] = o.First
		}
	}
	if len(suspects) == 0 {
		return nil, nil
	}
	// A transaction that is open both before and after the coordinators were queried cannot be one that has just ended.
	after, err := c.OpenTransactions(ctx, topics...)
	return slices.DeleteFunc(after, func(o OpenTransaction) bool {
		first, suspect := suspects[share{o.TopicPartition, o.Producer}]
		return !suspect || first != o.First
	}), err
}

// AbortInPartition aborts one of HangingTransactions. Using it on any other transaction breaks atomicity, because the producer
// may still commit in its other partitions. Error: fault.InvalidTransactionState if the transaction is no longer open.
func (c *Client) AbortInPartition(ctx context.Context, o OpenTransaction) error {
	t, err := c.transactions()
	if err != nil {
		return err
	}
	return t.AbortInPartition(ctx, o)
}
