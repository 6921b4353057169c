package service

import (
	"context"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
)

// confirmTimeout is how long a leader may take to have its cut confirmed. A deposed one never does.
const confirmTimeout = 5 * time.Second

// pin is a local leader that was asked to cut its log.
type pin struct {
	broker.LocalReplica
	actor actors.Ref
	held  bool
	cut   *partition.Cut // nil unless it was confirmed

	readOnly error // why the replica has refused, if its view stands in for the cut
}

// snapshotOnly reports whether a backup needs the log's state machine instead of its records.
func (p *pin) snapshotOnly() bool {
	return p.Topic() == nil || p.Topic().Name == config.TransactionsTopic
}

// hold stops the appends of every log that this node leads. A log that fails is left out, which the coordinator notices.
func (s *session) hold(ctx context.Context) {
	s.pinsMu.Lock()
	defer s.pinsMu.Unlock()
	deadline := s.Deadline(ctx)
	var responses sync.WaitGroup
	for r := range s.Replicas().All() {
		if _, err := r.Term(); err != nil && !mayBeReadOnly(r, err) || s.released {
			continue
		}
		p := &pin{LocalReplica: r, actor: *r.Ref()}
		s.pins = append(s.pins, p)
		responses.Add(1)
		broker.QueryMachine(p.actor, partition.BeginCut{ID: s.id, Snapshot: p.snapshotOnly()}, deadline, func(_ any, err error) {
			p.held = err == nil
			p.cutReadOnly(err)
			responses.Done()
		})
	}
	responses.Wait()
}

// take lets the appends continue, and lists the logs whose cuts are confirmed.
func (s *session) take(ctx context.Context) (r response, _ error) {
	s.pinsMu.Lock()
	defer s.pinsMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var responses sync.WaitGroup
	for _, p := range s.pins {
		responses.Add(1)
		broker.QueryMachine(p.actor, partition.TakeCut{ID: s.id}, s.Deadline(ctx), func(cut *partition.Cut, err error) {
			if err == nil && p.held { // a hold that began late may have missed the common instant
				p.cut = cut
			}
			responses.Done()
		})
	}
	responses.Wait()
	for _, p := range s.pins {
		if p.cut == nil {
			continue
		}
		if r.Cut = append(r.Cut, p.Partition()); p.Topic() != nil {
			continue
		}
		table, err := archive.TableOf(p.cut.Machine)
		if err != nil {
			return r, err
		}
		for _, topic := range table.TopicsByName() {
			if !topic.Restoring {
				r.Topics = append(r.Topics, topicAtCut{Name: topic.Name, ID: topic.ID, Partitions: len(topic.Partitions)})
			}
		}
	}
	return r, nil
}

func (s *session) unpinAll() {
	s.pinsMu.Lock()
	defer s.pinsMu.Unlock()
	for _, p := range s.pins {
		p.actor.Tell(partition.Query{Question: partition.EndCut{ID: s.id}})
	}
	s.pins, s.released = nil, true
}
