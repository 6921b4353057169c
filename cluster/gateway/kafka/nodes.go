package kafka

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/sorting"
)

// node is a member as clients see it.
type node struct {
	endpoint
	id   int32
	rack *string
}

// noNode is the id of a member that is not known.
const noNode int32 = -1

// nodes lists the members that clients can dial, by id. This member is always there, under the address
// that the door advertises.
func (c *conn) nodes(cluster broker.Cluster) []node {
	list := make([]node, 0, len(cluster.Members)+1)
	self := node{endpoint: c.s.self, id: int32(cluster.Self)}
	for _, m := range cluster.Members {
		if m.ID == cluster.Self {
			self.rack = orNull(m.Rack)
			continue
		}
		if m.Away {
			continue // clients would wait for it
		}
		if e, err := parseEndpoint(m.Address); err == nil {
			list = append(list, node{e, int32(m.ID), orNull(m.Rack)})
		}
	}
	list = append(list, self)
	sorting.SortFunc(list, func(a, b node) int { return cmp.Compare(a.id, b.id) })
	return list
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

// standing is who leads a partition, and which of its replicas keep up: all of them where that is not known.
func (c *conn) standing(who broker.Who, list []node, t broker.TopicRef, p record.Partition, replicas []int32) (
	leader, epoch int32, inSync []int32, ok bool,
) {
	l := c.s.port.Leader(who, t, p)
	leader, epoch, ok = reachable(l, list)
	if l.InSync == nil {
		return leader, epoch, replicas, ok
	}
	inSync = make([]int32, len(l.InSync))
	for i, m := range l.InSync {
		inSync[i] = int32(m)
	}
	return leader, epoch, inSync, ok
}

// A refusal waits so long for the next leader to be known, and looks so often: a client that hears of one goes there at once,
// and one that hears of nobody pauses for seconds.
const (
	successorWait = 500 * time.Millisecond
	successorLook = 5 * time.Millisecond
)

// whenLed calls done when somebody is known to lead a partition, or the wait is over.
func (c *conn) whenLed(who broker.Who, t broker.TopicRef, p record.Partition, wait time.Duration, done func()) {
	if l := c.s.port.Leader(who, t, p); wait <= 0 || c.stopping.Load() || l.Known && l.Epoch != record.NoEpoch {
		done()
		return
	}
	time.AfterFunc(successorLook, func() { c.whenLed(who, t, p, wait-successorLook, done) })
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
		l.known = l.c.nodes(l.c.s.port.Cluster(l.who))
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
