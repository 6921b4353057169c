package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Transact is Client.Transact that also commits the member's positions: what f produces and what Poll has returned, or
// Records given, count together. After an error the member is back where the last transaction ended, and Poll returns those
// records again. The group needs ReadCommitted and WithManualCommit, and each member an id of its own.
//
// Errors: those of Client.Transact, and fault.RebalanceInProgress where the group has changed since the records were
// read: poll on. After ErrOutcomeUnknown the member does not know where it is, and Poll returns that too: Close it and join
// again.
func (g *Group) Transact(ctx context.Context, id string, f func(tx *Tx) error) error {
	if err := g.open(); err != nil {
		return err
	}
	if g.o.autoCommit > 0 || g.o.isolation != ReadCommitted {
		return fault.New(fault.InvalidRequest, "group %q commits by itself, or does not wait for transactions", g.name).
			WithHint("join it with ReadCommitted and WithManualCommit")
	}
	back := true // also where f panics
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

// moved are the positions that are not where the last transaction has left them.
func (g *Group) moved() (o []GroupOffset) {
	for _, r := range g.parts {
		if at := r.position(); at >= 0 && (at != r.begun || at == r.done && at != r.committed) { // read on, or sought
			o = append(o, GroupOffset{TopicPartition: TopicPartition{r.topic, r.partition}, Offset: at, LeaderEpoch: record.NoEpoch})
		}
	}
	return o
}

// commitIn adds positions to a transaction in the name of the generation that Poll has seen last (KIP-447). While that is the
// group's nobody else has got these partitions, and who gets them later waits for the end of the transaction.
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

// rewind goes back to where the last transaction ended. It drops what was read ahead of all partitions, so that news of the
// group that waits behind that comes first.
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
