package reverse

// A recovery or a power cut can take the end of our log, and new records then get the same offsets. Reading on from Next would skip them.
// So each read names the leader epoch that our log had at Next (KIP-320):
//
//	read so far   epoch 3 ─────────────── 200 = Next
//	now           epoch 3 ──── 150 epoch 4 ─────────── 250      epoch 3 ends before Next: the partition stops
//
// A promotion records no epoch, so the first one is read at the cut. If that happens late, the log may have changed already, and the
// last record before the cut is compared with the other cluster: see at_cut.go.

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
)

// freshCut is shorter than any recovery, or restart of a machine.
const freshCut = 10 * time.Second

// readNext returns the read that continues the copy.
func (p *partition) readNext(maxBytes int) mirror.Read {
	return mirror.Read{Partition: p.Partition, From: p.Next, Epoch: p.Epoch, MaxBytes: maxBytes}
}

// checkHere passes what has been deleted here, and stops the partition if our log is not the one that was read.
func (p *partition) checkHere(ctx context.Context, env *site.Env, here mirror.Range, there site.Offsets) trouble {
	if here.Start > p.Next {
		p.expire(here.Start, site.IsPurged(p.topic))
		p.dirty = true
	}
	if readsCheckIt, isEmpty := p.attached && p.Epoch != 0, p.Epoch == 0 && p.Next == here.Start; readsCheckIt || isEmpty {
		return trouble{}
	}
	// A lower end alone proves no loss. Only for a read does the leader make sure that it still leads.
	read := env.Target.Logs.Read(ctx, []mirror.Read{p.readNext(1)}, 1, 0)[0]
	switch {
	case errors.Is(read.Err, mirror.ErrDiverged), errors.Is(read.Err, fault.OffsetOutOfRange) && here.End < p.Next:
		p.stop(lostHere)
	case read.Err != nil:
		return unreadableHere(read.Err)
	case p.Epoch == 0:
		return p.learnEpoch(ctx, env, there)
	}
	return trouble{}
}

// learnEpoch takes a partition whose Next is the cut.
func (p *partition) learnEpoch(ctx context.Context, env *site.Env, there site.Offsets) trouble {
	last := p.Next - 1
	read := env.Target.Logs.Read(ctx, []mirror.Read{{Partition: p.Partition, From: last, MaxBytes: 1}}, 1, readWait)[0]
	if read.Err != nil {
		return unreadableHere(read.Err)
	}
	if read.Next <= last {
		return waiting("cannot be read in this cluster at offset %d yet", last)
	}
	switch l, err := CompareAtCut(ctx, env, p.topic, p.Number, there); {
	case err != nil:
		return waiting("cannot be compared at the cut: %v", err)
	case l.Differs:
		p.stop(lostHere)
	default:
		p.Epoch, p.dirty = read.Epoch, true
	}
	return trouble{}
}
