package kafka

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// node is a member as clients see it.
type node struct {
	endpoint
	id   int32
	rack *string
	away bool
}

// noNode is the id of a member that is not known.
const noNode int32 = -1

// nodes lists the members that clients can dial, by id. This member is always there, under the address
// that the door advertises.
func (c *conn) nodes(cluster broker.Cluster) []node {
	return slices.DeleteFunc(c.allNodes(cluster), func(n node) bool { return n.away }) // clients would wait for them
}

// allNodes also has those that the controller does not hear of. One of them may still lead, behind a cut link.
func (c *conn) allNodes(cluster broker.Cluster) []node {
	list := make([]node, 0, len(cluster.Members)+1)
	self := node{endpoint: c.s.self, id: int32(cluster.Self)}
	for _, m := range cluster.Members {
		if m.ID == cluster.Self {
			self.rack = orNull(m.Rack)
			continue
		}
		if e, err := parseEndpoint(m.Listener(c.s.o.Listener)); err == nil {
			list = append(list, node{e, int32(m.ID), orNull(m.Rack), m.Away})
		}
	}
	list = append(list, self)
	slices.SortFunc(list, func(a, b node) int { return cmp.Compare(a.id, b.id) })
	return list
}

func nodeIDs(members []record.MemberID) []int32 {
	ids := make([]int32, len(members))
	for i, m := range members {
		ids[i] = int32(m)
	}
	return ids
}

func findNode(list []node, id int32) (node, bool) {
	i, ok := slices.BinarySearchFunc(list, id, func(n node, id int32) int { return cmp.Compare(n.id, id) })
	if !ok {
		return node{}, false
	}
	return list[i], true
}

// leaderOf is the leader of a partition as clients may be told: it is known, and can be dialled.
func (c *conn) leaderOf(who broker.Who, list []node, t broker.TopicRef, p record.Partition) (id, epoch int32, ok bool) {
	return reachable(c.s.port.Leader(who, t, p), list)
}

func reachable(l broker.Leadership, list []node) (id, epoch int32, ok bool) {
	if !l.Known {
		return noNode, int32(record.NoEpoch), false
	}
	if _, ok := findNode(list, int32(l.Member)); !ok {
		return noNode, int32(record.NoEpoch), false
	}
	return int32(l.Member), int32(l.Epoch), true
}

// standing is who leads a partition, and which of its replicas keep up: where that is not known, all but those that a move adds.
func (c *conn) standing(who broker.Who, list []node, t *broker.Topic, p record.Partition) (leader, epoch int32, inSync []int32, ok bool) {
	l := c.s.port.Leader(who, broker.TopicRef{ID: t.ID}, p)
	leader, epoch, ok = reachable(l, list)
	if l.InSync == nil {
		for _, r := range t.Partitions[p].Replicas {
			l.InSync = append(l.InSync, r.Member)
		}
	}
	return leader, epoch, nodeIDs(l.InSync), ok
}

// A refusal waits so long for the next leader to be known, and looks so often: a client that hears of one goes there at once,
// and one that hears of nobody pauses for seconds.
const (
	successorWait = 500 * time.Millisecond
	successorLook = 5 * time.Millisecond
	// noticeDeath is how long Metadata waits before it looks at replicated partitions. A client may see its connection to a killed
	// leader end a moment before this member does, and franz-go asks again only after 5 s.
	noticeDeath = 10 * time.Millisecond
)

// whenLed calls done when somebody is known to lead a partition, or the wait is over.
func (c *conn) whenLed(who broker.Who, t broker.TopicRef, p record.Partition, wait time.Duration, done func()) {
	if l := c.s.port.Leader(who, t, p); wait <= 0 || c.stopping.Load() || l.Known && l.Epoch != record.NoEpoch {
		done()
		return
	}
	time.AfterFunc(successorLook, func() { c.whenLed(who, t, p, wait-successorLook, done) })
}

// whenAllLed is whenLed for the partitions of some topics. It does not wait for a single replica, for which nobody else is elected.
func (c *conn) whenAllLed(who broker.Who, topics []broker.Topic, done func()) {
	type partition struct {
		topic broker.TopicRef
		n     record.Partition
	}
	unled := func(p partition) bool {
		l := c.s.port.Leader(who, p.topic, p.n)
		return l.Known && l.Epoch == record.NoEpoch
	}
	var open []partition
	for _, t := range topics {
		for n := range t.Partitions {
			if len(t.Partitions[n].Replicas) > 2 {
				open = append(open, partition{broker.TopicRef{ID: t.ID}, record.Partition(n)})
			}
		}
	}
	if len(open) == 0 {
		done()
		return
	}
	var look func(wait time.Duration)
	look = func(wait time.Duration) {
		for len(open) > 0 && !unled(open[0]) {
			open = open[1:]
		}
		if len(open) == 0 || wait <= 0 || c.stopping.Load() {
			done()
			return
		}
		time.AfterFunc(successorLook, func() { look(wait - successorLook) })
	}
	time.AfterFunc(noticeDeath, func() { look(successorWait) })
}

// leaderNodes collects the leaders that an answer names beside a refusal, so that the client need not ask
// for metadata (KIP-951).
type leaderNodes struct {
	c     *conn
	who   broker.Who
	known []node
	used  []node
}

// leader names the leader of a partition, -1 and -1 where it is not known. The topic has a name or an id, as in the
// request.
func (l *leaderNodes) leader(name string, id record.TopicID, p record.Partition) (leader, epoch int32) {
	if l.known == nil {
		l.known = l.c.allNodes(l.c.s.port.Cluster(l.who))
	}
	leader, epoch, ok := l.c.leaderOf(l.who, l.known, broker.TopicRef{Name: name, ID: id}, p)
	if ok && !slices.ContainsFunc(l.used, func(n node) bool { return n.id == leader }) {
		n, _ := findNode(l.known, leader)
		l.used = append(l.used, n)
	}
	return leader, epoch
}

// list is the leaders that were named.
func (l *leaderNodes) list() []node { return l.used }
