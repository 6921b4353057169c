package offline

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/record"
)

// share is a producer's part of a transaction in one partition.
type share struct {
	txn.TopicPartition
	producer record.ProducerID
}

// reconcile makes the recovered logs consistent with each other: each may have lost a different tail. It reads the transaction
// coordinators first, then all records, and the committed offsets last.
func (r *recovery) reconcile(ctx context.Context, t *placement.Table) error {
	turn := map[string]int{config.TransactionsTopic: -1, config.OffsetsTopic: 1}
	topics := t.TopicsByName()
	slices.SortStableFunc(topics, func(a, b *placement.Topic) int { return cmp.Compare(turn[a.Name], turn[b.Name]) })
	known := map[share]bool{}
	for _, topic := range topics {
		r.ends[topic.Name] = make([]record.Offset, len(topic.Partitions))
		for n := range topic.Partitions {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := r.reconcileLog(topic, record.Partition(n), known); err != nil {
				return fmt.Errorf("recover %s/%d: %w", topic.Name, n, err)
			}
		}
	}
	return nil
}

func (r *recovery) reconcileLog(topic *placement.Topic, n record.Partition, known map[share]bool) error {
	replica := topic.Partitions[n].Replicas[0]
	store := r.of(replica.Member).store
	tail, rows, err := store.Load(replica.ID)
	if err != nil || tail.First == 0 {
		return err // it starts empty at the next start
	}
	if slices.ContainsFunc(r.Partitions, func(p RecoveredPartition) bool { return p.Damaged && p.Topic == topic.Name && p.Partition == n }) {
		r.ends[topic.Name][n] = -1 // it is served as far as it can be read
		return nil
	}
	c := partition.Config{ID: replica.ID, Tail: tail, Rows: rows, Settings: directory.SettingsOf(topic), RecoveredIn: replica.RecoveredIn}
	if newMachine := directory.MachineOf(topic); newMachine != nil {
		c.Machine = newMachine()
	}
	l, err := openOffline(store, c, true)
	if err == nil {
		err = r.abortHanging(l, txn.TopicPartition{Topic: topic.Name, Partition: n}, known)
	}
	if err != nil {
		return err
	}
	r.ends[topic.Name][n] = l.view.LogEnd
	switch m := c.Machine.(type) {
	case *txn.Machine:
		for _, row := range m.Query(txn.List{}).([]txn.Row) {
			for _, p := range row.Partitions {
				known[share{p, row.Producer.ID}] = row.State.Open()
			}
		}
	case *group.Machine:
		return r.rewind(l, m)
	}
	return nil
}

// abortHanging aborts the open transactions of a partition that no coordinator will end. They would block its readers for ever.
func (r *recovery) abortHanging(l *offlineLog, at txn.TopicPartition, known map[share]bool) error {
	a, err := l.ask(partition.Query{Question: partition.Producers{}})
	if err != nil {
		return err
	}
	for _, p := range a.Answer.([]producer.Active) {
		if p.Open < 0 || known[share{at, p.ID}] {
			continue
		}
		aborted := AbortedTransaction{Topic: at.Topic, Partition: at.Partition, Producer: p.ID, From: p.Open}
		if err := r.keepAborted(aborted, l.view.LogEnd); err != nil {
			return err
		}
		abort := record.Marker{Producer: p.ID, Epoch: p.Epoch, CoordinatorEpoch: record.NoEpoch}
		if _, err := l.ask(partition.Mark{Marker: abort, ByHand: true}); err != nil {
			return fmt.Errorf("abort the transaction of producer %d: %w", p.ID, err)
		}
	}
	return nil
}

// rewind moves committed offsets back to the ends of their partitions. Otherwise a group would skip the next records that get
// these offsets.
func (r *recovery) rewind(l *offlineLog, m *group.Machine) error {
	for _, g := range m.Query(group.List{}).([]group.Listed) {
		for _, is := range m.Query(group.Question{Group: g.Group}).(group.Answer) {
			ends := r.ends[is.Topic]
			if is.Topic == config.OffsetsTopic || int(is.Partition) >= len(ends) || ends[is.Partition] < 0 || is.Offset <= ends[is.Partition] {
				continue
			}
			back := is.Rewound(ends[is.Partition])
			frame, err := group.Frame(group.Commit{
				Group: g.Group, Generation: is.Generation, TimeMs: time.Now().UnixMilli(), Positions: []group.Position{back},
			})
			if err == nil {
				_, err = l.ask(partition.Append{Acks: -1, Epoch: record.NoEpoch, Frame: frame})
			}
			if err != nil {
				return fmt.Errorf("rewind group %q: %w", g.Group, err)
			}
			r.Rewound = append(r.Rewound, RewoundOffset{Group: g.Group, Topic: is.Topic, Partition: is.Partition, From: is.Offset, To: back.Offset})
		}
	}
	return nil
}
