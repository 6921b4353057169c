package controller

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// replicaRoom holds the new partitions of one request to Ports.MaxReplicas. That differs between nodes, so it is checked before a
// command is proposed, and never when it is applied.
type replicaRoom struct {
	most    int
	held    map[record.MemberID]int // in the table, and from earlier topics of the request
	pending map[record.MemberID]int // from other requests, which may yet fail

	shortage error // see Ports.Shortage
}

func (s *shell) replicaRoom(t *placement.Table) replicaRoom {
	if s.p.Shortage != nil {
		if err := s.p.Shortage(); err != nil {
			return replicaRoom{shortage: err}
		}
	}
	if s.p.MaxReplicas == 0 {
		return replicaRoom{}
	}
	r := replicaRoom{most: s.p.MaxReplicas, held: placement.ReplicaCounts(t), pending: map[record.MemberID]int{}}
	for _, j := range s.jobs {
		for _, step := range j.steps {
			if step.sends() {
				addCounts(r.pending, step.replicas)
			}
		}
	}
	return r
}

// take counts the new replicas of a topic, if they fit. Errors: fault.PolicyViolation, fault.ThrottlingQuotaExceeded.
func (r replicaRoom) take(topic string, added map[record.MemberID]int) error {
	if r.shortage != nil || r.most == 0 {
		return r.shortage
	}
	for _, node := range slices.Sorted(maps.Keys(added)) {
		switch n := r.held[node] + added[node]; {
		case n > r.most:
			return fault.New(fault.PolicyViolation, "with topic %s, node %d would hold %d replicas, and the memory limit allows %d",
				topic, node, n, r.most).WithHint("ask for fewer partitions, delete topics, add nodes, or give every node more memory")
		case n+r.pending[node] > r.most:
			return fault.New(fault.ThrottlingQuotaExceeded, "topic %s does not fit into the memory of node %d beside %d replicas "+
				"that are being created", topic, node, r.pending[node]).WithHint("try again in a moment")
		}
	}
	addCounts(r.held, added)
	return nil
}

func addCounts(sum, more map[record.MemberID]int) {
	for node, n := range more {
		sum[node] += n
	}
}
