package kafka

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// transaction is the state of a transactional id on a cluster without protocol 2 (KIP-890). There, the producer sends
// AddPartitionsToTxn before it writes, and its epoch and sequences continue across transactions, while the host's sequences
// restart at 0 in each.
//
// Invariant: nothing commits after an abort. The epoch does not change, so the coordinator would treat offsets still in flight as
// a new transaction, and commit them without their records.
type transaction struct {
	by     host.Transactor
	asking turn // serializes requests, because the coordinator accepts one change at a time

	aborted atomic.Bool

	mu    sync.Mutex
	open  bool // the coordinator may have an open transaction
	parts map[host.Partition]*enlisted
}

type enlisted struct {
	wanted, added bool            // in the open transaction
	first, next   record.Sequence // the first of the open transaction, and the one after the last accepted batch
}

func newTransaction(by host.Transactor) *transaction {
	return &transaction{by: by, asking: newTurn(), parts: map[host.Partition]*enlisted{}}
}

func (p *Port) transactionOf(by host.Transactor) (*transaction, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.transactions[by.ID]; t != nil && t.by == by {
		return t, nil
	}
	return nil, fault.New(fault.ProducerFenced, "transactional id %q has been taken over from producer %d at epoch %d",
		by.ID, by.Producer, by.Epoch)
}

func (t *transaction) usable() error {
	if t.aborted.Load() {
		return fault.New(fault.ProducerFenced, "the transaction of %q was aborted, and the id has not been taken over since", t.by.ID)
	}
	return nil
}

// deliverEnlisted adds a batch's partition to its transaction, and sends the batch with the partition's next sequence.
func (p *Port) deliverEnlisted(ctx context.Context, s *pendingBatch) error {
	t, err := p.transactionOf(host.Transactor{ID: s.transaction, Producer: s.batch.ProducerID(), Epoch: s.batch.ProducerEpoch()})
	if err == nil {
		err = t.usable()
	}
	if err != nil {
		return err
	}
	if _, err := p.leader(ctx, s.to); err != nil { // a missing partition would fail the request for the others
		return err
	}
	t.mu.Lock()
	if t.parts[s.to] == nil {
		t.parts[s.to] = &enlisted{}
	}
	part := t.parts[s.to]
	part.wanted = true
	added, first := part.added, part.first
	t.mu.Unlock()
	if !added {
		if err := retry(ctx, func() error { return p.enlist(ctx, t, s.to) }); err != nil {
			return err
		}
	}
	sequence := first.Plus(int32(s.batch.BaseSequence()))
	if first != 0 {
		s.batch.StampTransactional(t.by.Producer, t.by.Epoch, sequence)
	}
	err = p.deliver(ctx, s)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch fault.CodeOf(err) {
	case fault.None, fault.DuplicateSequence:
		part.next = sequence.Plus(s.batch.Count())
	case fault.OutOfOrderSequence, fault.UnknownProducer: // the partition has expired the producer, and the host restarts at 0
		part.first, part.next = 0, 0
	}
	return err
}

// enlist adds a partition to the transaction, together with all others that are waiting to be added.
func (p *Port) enlist(ctx context.Context, t *transaction, own host.Partition) error {
	if err := t.asking.take(ctx); err != nil {
		return err
	}
	defer t.asking.give()
	req := t.addRequest(own)
	if req == nil {
		return nil
	}
	resp, err := ask[*kmsg.AddPartitionsToTxnResponse](ctx, p, anyBroker, req)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	err = missingInResponse("partition " + nameOf(own))
	for _, topic := range resp.Topics {
		for _, a := range topic.Partitions {
			at := host.Partition{Topic: topic.Topic, Number: record.Partition(a.Partition)}
			refused := brokerError(a.ErrorCode, nil, "add %s to the transaction of %q", nameOf(at), t.by.ID)
			if fault.CodeOf(refused) == fault.OperationNotAttempted { // another partition was rejected, and is left out of the retry
				refused = missingInResponse("partition " + nameOf(at))
			}
			if part := t.parts[at]; part != nil {
				part.added, part.wanted = refused == nil, retryable(refused)
			}
			if at == own {
				err = refused
			}
		}
	}
	return err
}

// addRequest returns nil if own has been added meanwhile.
func (t *transaction) addRequest(own host.Partition) *kmsg.AddPartitionsToTxnRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.parts[own].added {
		return nil
	}
	t.open = true
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = t.by.ID, int64(t.by.Producer), int16(t.by.Epoch)
	for at, part := range t.parts {
		if part.added || !part.wanted && at != own {
			continue
		}
		i := slices.IndexFunc(req.Topics, func(t kmsg.AddPartitionsToTxnRequestTopic) bool { return t.Topic == at.Topic })
		if i < 0 {
			i, req.Topics = len(req.Topics), append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: at.Topic})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, int32(at.Number))
	}
	return req
}

// enlistGroup adds a group's offsets to a transaction (AddOffsetsToTxn).
func (p *Port) enlistGroup(ctx context.Context, by host.Transactor, group string) error {
	t, err := p.transactionOf(by)
	if err == nil {
		err = t.usable()
	}
	if err != nil {
		return err
	}
	t.mu.Lock()
	t.open = true
	t.mu.Unlock()
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = by.ID, int64(by.Producer), int16(by.Epoch), group
	a, err := ask[*kmsg.AddOffsetsToTxnResponse](ctx, p, anyBroker, req)
	if err != nil {
		return err
	}
	return brokerError(a.ErrorCode, nil, "add group %q to the transaction of %q", group, by.ID)
}

// endEnlisted ends the open transaction, if any. The next transaction's sequences continue after it.
func (p *Port) endEnlisted(ctx context.Context, by host.Transactor, commit bool) error {
	t, err := p.transactionOf(by)
	if err != nil {
		return err
	}
	if err := t.asking.take(ctx); err != nil {
		return err
	}
	defer t.asking.give()
	if !commit {
		t.aborted.Store(true)
	} else if err := t.usable(); err != nil {
		return err
	}
	t.mu.Lock()
	open := t.open
	t.mu.Unlock()
	if !open {
		return nil
	}
	if _, err := p.end(ctx, by, commit); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = false
	for _, part := range t.parts {
		*part = enlisted{first: part.next, next: part.next}
	}
	return nil
}
