package client

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// partitionsAtOnce is how many partitions one question for open transactions names.
const partitionsAtOnce = 256

// administer asks the part of the transport that serves something, and again where that may help.
func administer[T, A any](ctx context.Context, c *Client, part func() (T, error), ask func(T) (A, error)) (a A, err error) {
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

// StableGroupOffsets is GroupOffsets that waits while a transaction is about to move one of the positions. Error:
// fault.UnstableOffsetCommit where ctx ends meanwhile.
func (c *Client) StableGroupOffsets(ctx context.Context, group string, parts ...TopicPartition) ([]GroupOffset, error) {
	o, err := administer(ctx, c, c.transactions, func(t TransactionTransport) ([]GroupOffset, error) {
		return t.StableOffsets(ctx, group, parts)
	})
	if len(parts) == 0 {
		sortOffsets(o)
	}
	return o, err
}

// Transactions tells of all transactional ids, ascending. It blocks, like all calls here.
func (c *Client) Transactions(ctx context.Context) ([]TransactionDescription, error) {
	return administer(ctx, c, c.transactions, func(t TransactionTransport) ([]TransactionDescription, error) {
		return t.ListTransactions(ctx)
	})
}

// DescribeTransaction tells of one transactional id. Error: fault.TransactionalIDNotFound.
func (c *Client) DescribeTransaction(ctx context.Context, id string) (TransactionDescription, error) {
	return administer(ctx, c, c.transactions, func(t TransactionTransport) (TransactionDescription, error) {
		return t.DescribeTransaction(ctx, id)
	})
}

// AbortTransaction aborts the open transaction of an id and fences its producer, as its timeout would. It returns when readers
// go on. It is not repeated, so that it cannot hit a later transaction. Errors: fault.TransactionalIDNotFound,
// fault.InvalidTransactionState where none is open.
func (c *Client) AbortTransaction(ctx context.Context, id string) error {
	t, err := c.transactions()
	if err != nil {
		return err
	}
	return t.AbortTransaction(ctx, id)
}

// OpenTransactions asks the partitions of topics, of all where none is named, which transactions hold their readers up; sorted
// by topic and partition. Error: fault.UnknownTopicOrPartition.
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
			o, err := administer(ctx, c, c.transactions, func(t TransactionTransport) ([]OpenTransaction, error) {
				return t.OpenTransactions(ctx, some)
			})
			if err != nil && (len(topics) > 0 || !errors.Is(err, fault.UnknownTopicOrPartition)) { // else deleted meanwhile
				return nil, err
			}
			open = append(open, o...)
		}
	}
	return open, nil
}

// HangingTransactions are those of OpenTransactions that no coordinator knows of (KIP-664). No timeout ends them, only
// AbortInPartition. Errors: OpenTransactions'.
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
	// One that is open before and after the coordinators were asked has not just ended.
	after, err := c.OpenTransactions(ctx, topics...)
	return slices.DeleteFunc(after, func(o OpenTransaction) bool {
		first, suspect := suspects[share{o.TopicPartition, o.Producer}]
		return !suspect || first != o.First
	}), err
}

// AbortInPartition aborts one of HangingTransactions. Any other transaction would be torn: its producer may still commit it in
// its other partitions. Error: fault.InvalidTransactionState where it is not open any more.
func (c *Client) AbortInPartition(ctx context.Context, o OpenTransaction) error {
	t, err := c.transactions()
	if err != nil {
		return err
	}
	return t.AbortInPartition(ctx, o)
}
