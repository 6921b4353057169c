package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Transact is like Client.Transact, but also commits the group member's offsets: the records that f produces and those that Poll
// has returned, or Records has yielded, are committed atomically. After an error the member rewinds to the end of the last
// transaction, and Poll returns those records again. The group needs ReadCommitted and WithManualCommit, and each member its own
// transactional id.
//
// Errors: those of Client.Transact, and fault.RebalanceInProgress if the group has rebalanced since the records were read: keep
// polling. After ErrOutcomeUnknown the member's offsets are unknown, and Poll returns that error too: Close the group and join
// again.
func (g *Group) Transact(ctx context.Context, id string, f func(tx *Tx) error) error {
	if err := g.open(); err != nil {
		return err
	}
	if g.o.autoCommit > 0 || g.o.isolation != ReadCommitted {
		return fault.New(fault.InvalidRequest, "group %q commits by itself, or does not wait for transactions", g.name).
			WithHint("join it with ReadCommitted and WithManualCommit")
	}
	back := true // also if f panics
	defer func() {
		if back {
			g.rewind()
		}
	}()
	var moved []GroupOffset
	err := g.c.Transact(ctx, id, func(tx *Tx) error {
		if err := f(tx); err != nil {
			return err
		}
		moved = g.moved()
		return g.commitIn(ctx, tx, moved)
	})
	switch {
	case err == nil:
		back = false
		g.note(moved)
	case errors.Is(err, ErrOutcomeUnknown) && len(moved) > 0:
		back = false
		g.doubt = fmt.Errorf("group %q reads no further, close it and join again: %w", g.name, err)
	}
	return err
}

// moved returns the offsets that have changed since the last transaction.
func (g *Group) moved() (o []GroupOffset) {
	for _, r := range g.parts {
		if at := r.position(); at >= 0 && (at != r.begun || at == r.done && at != r.committed) { // advanced by reading, or by a seek
			o = append(o, GroupOffset{TopicPartition: TopicPartition{r.topic, r.partition}, Offset: at, LeaderEpoch: record.NoEpoch})
		}
	}
	return o
}

// commitIn adds offsets to a transaction under the generation that Poll saw last (KIP-447). While that generation is current, no
// other member has these partitions, and a later owner waits for the transaction to end.
func (g *Group) commitIn(ctx context.Context, tx *Tx, o []GroupOffset) error {
	if g.orphans {
		return g.rebalanced(errors.New("records were read of a partition that has gone"))
	}
	err := tx.commitOffsets(ctx, TransactionCommit{
		Group: g.name, Member: g.member.Member, Instance: g.o.instance, Generation: g.member.Generation, Offsets: o,
	})
	switch fault.CodeOf(err) {
	case fault.IllegalGeneration, fault.UnknownMember, fault.RebalanceInProgress:
		return g.rebalanced(err)
	}
	return err
}

func (g *Group) rebalanced(why error) error {
	return fault.New(fault.RebalanceInProgress, "group %q has changed, the transaction is aborted: %w", g.name, why).
		WithHint("poll on: its records are read again")
}

// rewind seeks back to the end of the last transaction. It drops the prefetched records of all partitions, so that any rebalance
// event queued after them is seen first.
func (g *Group) rewind() {
	var parts []*reading
	for _, r := range g.parts {
		if r.begun >= 0 {
			g.box.drop(r)
			r.next, r.done, r.handed = r.begun, min(r.done, r.begun), false
			parts = append(parts, r)
		}
	}
	g.orphans = false
	g.readOn(parts)
}
