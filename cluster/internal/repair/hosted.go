package repair

import (
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// During an upgrade, no recorded loss names the replicas that a recovery drops. Only the difference between two tables shows them, and
// a crash takes the older table. So the LossFile lists the node's replicas for that time.

// hostedList has the replicas that a table has placed on the node, and the dropped ones that are not set aside yet.
type hostedList struct {
	Version  uint64          `json:"version"` // of the table
	Replicas []hostedReplica `json:"replicas,omitempty"`
}

type hostedReplica struct {
	ID          record.ReplicaID   `json:"id"`
	Topic       record.TopicID     `json:"topic_id"`
	Partition   record.Partition   `json:"partition"`
	Peers       []record.ReplicaID `json:"peers"`
	RecoveredIn uint64             `json:"recovered_in,omitempty"` // the highest of the peers
}

func hostedOf(h placement.Hosted) hostedReplica {
	r := hostedReplica{ID: h.Replica, Topic: h.Partition.Topic, Partition: h.Partition.Partition, RecoveredIn: lastRecovery(h.Peers)}
	for _, peer := range h.Peers {
		r.Peers = append(r.Peers, peer.ID)
	}
	return r
}

// looksDropped recognizes a recovery without a recorded loss. Either its survivor shows it, or that has moved and no earlier replica is
// left. A node that has missed ordinary moves of all replicas sees the same, and keeps a copy too many; so that counts only in an upgrade.
func (r hostedReplica) looksDropped(now *placement.Table, inUpgrade bool) bool {
	_, p, exists := now.Partition(record.TopicPartition{Topic: r.Topic, Partition: r.Partition})
	stays := func(id record.ReplicaID) bool {
		return slices.ContainsFunc(p.All(), func(is placement.Replica) bool { return is.ID == id })
	}
	return exists && !stays(r.ID) && (lastRecovery(p.All()) > r.RecoveredIn || inUpgrade && !slices.ContainsFunc(r.Peers, stays))
}

// hostedStays reports whether a change leaves the list as it is. That saves a walk over all replicas for each new ACL or definition.
func (s *Service) hostedStays(old, now *placement.Table) bool {
	inUpgrade := meta.KnowLosses(old) != nil && meta.KnowLosses(now) != nil
	wasTracked := old.Version >= s.c.Losses.notes.Load().Hosted.Version
	return inUpgrade && wasTracked && maps.Equal(old.ByID, now.ByID)
}

// trackHosted brings the list up to date, and returns its dropped replicas. It blocks on the disk if the list changes.
func (s *Service) trackHosted(now *placement.Table) (dropped []hostedReplica) {
	was := s.c.Losses.notes.Load().Hosted
	if now.Version < was.Version { // it may lack replicas that are in use
		return nil
	}
	for _, r := range was.Replicas {
		if r.looksDropped(now, true) && !s.released(r.ID) && slices.Contains(s.c.Store.Replicas(), r.ID) {
			dropped = append(dropped, r)
		}
	}
	is := hostedList{Version: now.Version, Replicas: slices.Clone(dropped)}
	if meta.KnowLosses(now) != nil {
		for _, h := range placement.ReplicasOf(now, s.c.Self) {
			is.Replicas = append(is.Replicas, hostedOf(h))
		}
	}
	if !reflect.DeepEqual(was.Replicas, is.Replicas) {
		if err := s.c.Losses.change(func(n *lossNotes) { n.Hosted = is }); err != nil {
			s.c.Logger.Warn("list of replicas not saved: after a crash, one that a recovery drops may be deleted", "err", err)
		}
	}
	return dropped
}
