package offline

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// planPartition chooses the most advanced replica that can be replayed, if need be after a repair. Without one it chooses the most
// advanced, which stays read-only.
func (r *recovery) planPartition(ctx context.Context, topic *placement.Topic, n record.Partition) (err error) {
	var all []*candidate
	var logs []repair.Stopped
	for _, replica := range topic.Partitions[n].All() {
		if on := r.of(replica.Member); on != nil {
			all = append(all, examine(on, replica.ID, topic))
			folder := repair.Folder(on.dir, topic.Name, n, replica.ID)
			logs = append(logs, repair.Stopped{Log: repair.Log{Store: on.store, ID: replica.ID}, Folder: folder})
		}
	}
	plans := map[*candidate]*repair.Consolidation{}
	for i, c := range all {
		if c == nil {
			continue
		}
		plan, err := repair.Plan(ctx, logs, i)
		if err != nil {
			return err
		}
		if plans[c], c.gaps = plan, len(plan.Lost); plan.Changes() {
			c.err, c.end = nil, plan.End // consolidation.execute checks that
		}
	}
	best, term := bestOf(all)
	plan := cmp.Or(plans[best], &repair.Consolidation{Others: logs})
	is := RecoveredPartition{Topic: topic.Name, Partition: n, Member: r.Members[int(n)%len(r.Members)], Empty: true}
	s := meta.Survivor{Member: is.Member, Term: term}
	if best != nil {
		is.Member, is.End, is.Empty, is.Damaged, is.GivenUp = best.on.id.Member, best.end, false, best.err != nil, plan.Lost.String()
		s.Member, s.Replica = is.Member, best.id
		if best.on.file.Recovering() { // an earlier run was interrupted
			if is.GivenUp, err = plan.AllGivenUp(); err != nil {
				return err
			}
		}
	}
	tp := record.TopicPartition{Topic: topic.ID, Partition: n}
	s.Term = broker.TermBeforeRecovery(r.machine.Table(), tp, s, time.Now())
	r.Partitions, r.best[tp] = append(r.Partitions, is), s
	lost := plan.NewRanges(is.GivenUp, meta.LossesOf(r.machine.Table(), topic.ID), n)
	if r.older || len(all) < len(topic.Partitions[n].All()) || slices.ContainsFunc(all, mayHideEnd) {
		lost = append(lost, meta.LostRange{From: max(is.End, plan.End), To: meta.OpenEnd})
	}
	if is.Empty {
		r.noteLoss(tp, lost, "no replica was left")
	} else if len(lost) > 0 {
		r.noteLoss(tp, lost, broker.LostMarkers)
	}
	r.consolidations = append(r.consolidations, consolidation{plan, best, topic, n})
	return nil
}

// mayHideEnd reports whether a replica may have had more than the one that is chosen. An interrupted run has accepted its store's losses.
func mayHideEnd(c *candidate) bool {
	return c == nil || c.err != nil || len(c.on.store.Damaged()) > 0 || c.on.file.Recovering()
}

func (r *recovery) noteLoss(tp record.TopicPartition, lost []meta.LostRange, detail string) {
	r.losses = append(r.losses, meta.Loss{
		Topic: tp.Topic, Partition: tp.Partition, Ranges: lost, Cause: meta.LostByRecover, TimeMs: time.Now().UnixMilli(),
		Term: r.best[tp].Term + meta.TermGap, Detail: detail,
	})
}

// recordLosses puts the losses into the new metadata. If an earlier release must still read that, each survivor keeps them.
func (r *recovery) recordLosses() error {
	changes := meta.Loss{Name: meta.MetadataName, Partition: meta.AllPartitions, Cause: meta.LostByRecover, TimeMs: time.Now().UnixMilli()}
	recorded, kept := append(r.losses, changes), []meta.Loss(nil)
	if meta.KnowLosses(r.machine.Table()) != nil {
		recorded, kept = nil, recorded
	}
	if err := r.keepLosses(kept...); err != nil {
		return err
	}
	return r.machine.RecordLosses(recorded)
}

// keepLosses leaves losses to the survivors, which record them after their start.
func (r *recovery) keepLosses(losses ...meta.Loss) (err error) {
	for _, s := range r.survivors {
		err = cmp.Or(err, repair.KeepRecovered(s.dir, r.machine.Table(), losses))
	}
	return err
}

// keepAborted must precede the marker: after that, a repeated recovery would not find the transaction.
func (r *recovery) keepAborted(a AbortedTransaction, end record.Offset) error {
	r.Aborted = append(r.Aborted, a)
	return r.keepLosses(meta.Loss{
		Topic: r.machine.Table().Topics[a.Topic].ID, Partition: a.Partition, Ranges: []meta.LostRange{{From: a.From, To: end}},
		Cause: meta.LostByAbort, TimeMs: time.Now().UnixMilli(),
		Detail: fmt.Sprintf("only the transaction of producer %d, which is aborted and may have been committed", a.Producer),
	})
}

// consolidation is the plan for one partition.
type consolidation struct {
	plan      *repair.Consolidation
	chosen    *candidate // nil if the partition starts empty
	topic     *placement.Topic
	partition record.Partition
}

// execute fails if the chosen replica cannot be replayed after its repair. The next run finds nothing to repair in it, and so counts it
// as damaged.
func (c consolidation) execute(ctx context.Context) (folders []string, err error) {
	if folders, err = c.plan.Execute(ctx); err != nil || !c.plan.Changes() {
		return folders, err
	}
	if repaired := examine(c.chosen.on, c.chosen.id, c.topic); repaired != nil && repaired.err != nil {
		return nil, fault.New(fault.CorruptRecord, "the replica of %s/%d in %s cannot be replayed after its repair: %v", c.topic.Name,
			c.partition, c.chosen.on.dir, repaired.err).WithHint("run the command again: it then prefers another replica")
	}
	return folders, nil
}
