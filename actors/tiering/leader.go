package tiering

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const requestTimeout = 10 * time.Second

// leader implements offload.Leader.
type leader struct {
	Replica
	p    *Ports
	term record.Epoch
}

// view returns nil once the term is over.
func (l leader) view() *segment.View {
	if v := l.View.Load(); v != nil && v.Ready && v.Epoch == l.term {
		return v
	}
	return nil
}

// Change implements offload.Leader.
func (l leader) Change(ctx context.Context, c tiered.Change) (*tiered.List, error) {
	deadline := l.p.Now().Add(requestTimeout)
	if _, err := l.p.Ask(ctx, l.Ref, deadline, partition.ChangeRemote{Epoch: l.term, Change: c, Deadline: deadline}); err != nil {
		return nil, err
	}
	if v := l.view(); v != nil {
		return v.Remote, nil
	}
	return nil, fault.New(fault.NotLeader, "leader epoch %d is over", l.term)
}

// Trim implements offload.Leader.
func (l leader) Trim(ctx context.Context, to record.Offset) error {
	deadline := l.p.Now().Add(requestTimeout)
	_, err := l.p.Ask(ctx, l.Ref, deadline, partition.Trim{To: to, Deadline: deadline})
	return err
}

// PendingErasures implements offload.Leader.
func (l leader) PendingErasures(ctx context.Context) (erasure.List, error) {
	response, err := l.query(ctx, partition.PendingErasures{})
	orders, _ := response.(erasure.List)
	return orders, err
}

// Confirm implements offload.Leader.
func (l leader) Confirm(ctx context.Context) error {
	_, err := l.query(ctx, partition.Leads{})
	if err == nil && l.view() == nil {
		return fault.New(fault.NotLeader, "leader epoch %d is over", l.term)
	}
	return err
}

func (l leader) query(ctx context.Context, q any) (any, error) {
	deadline := l.p.Now().Add(requestTimeout)
	reply, err := l.p.Ask(ctx, l.Ref, deadline, partition.Query{Question: q, Deadline: deadline})
	return reply.Answer, err
}
