package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// AwaitAll waits until every partition of this member answers. One that ended by itself, its log is
// damaged for example, is left out: its log line says why, readiness names it, and all others are served.
func (d *Directory) AwaitAll(ctx context.Context, t *placement.Table) error {
	for _, h := range placement.ReplicasOf(t, d.c.Self) {
		if len(h.Peers) > 1 {
			continue // it answers when enough others are there: clients are told to try again
		}
		p := d.here.Load().byID[h.Replica]
		err := d.AwaitPartition(ctx, h.Partition)
		if p != nil && fault.CodeOf(err) == fault.NotLeader {
			err = d.awaitSuccessor(ctx, p, err)
		}
		if err == nil || p == nil || p.failed.Load() != nil {
			continue
		}
		return fmt.Errorf("start partition %s/%d: %w", h.Topic.Name, h.Partition.Partition, d.Blame(err))
	}
	return nil
}

// lifePause is how long a replica that crashed is given before it is asked again.
const lifePause = 100 * time.Millisecond

// awaitSuccessor waits for what follows a life that ended while it was asked: the next one after a crash, a
// reader after damage, or nothing. err is what the ended life said.
func (d *Directory) awaitSuccessor(ctx context.Context, p *Replica, err error) error {
	for deadline := own.Deadline(ctx, d.c.Now); fault.CodeOf(err) == fault.NotLeader && d.c.Now().Before(deadline); {
		select {
		case <-p.ended:
			return d.AwaitPartition(ctx, p.tp)
		case <-ctx.Done():
			return err
		case <-time.After(lifePause):
			err = d.AwaitPartition(ctx, p.tp)
		}
	}
	return err
}

// Blame puts what is known of the cause in front of an error that only says that nobody answered.
func (d *Directory) Blame(err error) error {
	if p := d.here.Load().byID[d.c.Metadata]; p != nil {
		if cause := p.failed.Load(); cause != nil {
			return *cause
		}
	}
	return d.c.Storage.Explain(err)
}

// AwaitPartition waits until a replica has a leader that answers: it asks for no bytes, which is answered at
// once then.
func (d *Directory) AwaitPartition(ctx context.Context, tp record.TopicPartition) error {
	r, ok := d.Replica(tp)
	must(ok, "replica of %s is not placed here", tp)
	return d.awaitRef(ctx, r.Ref)
}

func (d *Directory) awaitRef(ctx context.Context, ref actors.Ref) error {
	type answer struct{ err error }
	a, err := broker.Await(ctx, func(done func(answer)) {
		ref.Ask(own.Deadline(ctx, d.c.Now), replica.Watch{Deadline: own.Deadline(ctx, d.c.Now)}, func(a any, err error) {
			if r, ok := a.(partition.Reply); ok {
				err = r.Err
			}
			done(answer{err})
		})
	})
	return cmp.Or(err, a.err)
}

// MetadataFailed reports whether the replica of the metadata has ended by itself.
func (d *Directory) MetadataFailed() bool {
	p := d.here.Load().byID[d.c.Metadata]
	return p != nil && p.failed.Load() != nil
}

// Await waits until a replica answers.
func (d *Directory) Await(ctx context.Context, p *Replica) error {
	ref := p.ref.Load()
	if ref == nil {
		return errNoActor
	}
	return d.awaitRef(ctx, *ref)
}

var errNoActor = errors.New("its actor was not started")
