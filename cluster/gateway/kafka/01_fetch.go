package kafka

// Fetch, versions 4 to 18.
//
// v5 log start · v7 sessions (fetch_session.go) · v9 leader epochs · v11 rack: a follower there is named (KIP-392) · v12
// flexible, divergence · v13 topics by id · v16 current leader and its address beside NOT_LEADER and
// FENCED_LEADER_EPOCH · v15, v17 and v18 change what followers send only.
//
// The answer's head is encoded by hand; batches are spliced in as the port gave them and released once
// written. A long poll does not hold up the requests behind it, but their answers; it is given up when
// the connection ends. Aborted transactions are null for read_uncommitted and an array for
// read_committed, as Kafka has it: the client leaves their records out.

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	fetchLogStart  int16 = 5
	fetchSessions  int16 = 7
	fetchReplica   int16 = 11
	fetchFlexible  int16 = 12
	fetchTopicIDs  int16 = 13
	fetchEndpoints int16 = 16

	// fetchMaxBytes bounds every answer, as Kafka's fetch.max.bytes does.
	fetchMaxBytes = 55 << 20
	// abortedBytes is what an aborted transaction takes in memory and in the answer.
	abortedBytes = 48

	readCommitted int8 = 1 // the isolation level
)

// fetchCall is a Fetch on its way.
type fetchCall struct {
	c         *conn
	k         *call
	req       *kmsg.FetchRequest
	fetched   broker.Fetched
	errorCode int16
	sessionID int32 // 0: it is of no session
	empty     bool  // the answer names no topic
	nodes     leaderNodes
}

func (c *conn) fetch(k *call, body []byte) error {
	req := kmsg.NewPtrFetchRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	fc := &fetchCall{c: c, k: k, req: req, nodes: leaderNodes{c: c, who: k.who}}
	k.answer = fc.encode
	partitions, session := fc.wanted()
	if fc.empty {
		return nil
	}
	committed := req.IsolationLevel == readCommitted
	f := broker.Fetch{
		Who: k.who, MinBytes: int(req.MinBytes), MaxBytes: c.fetchLimit(req.MaxBytes), Deadline: c.after(req.MaxWaitMillis),
		ReadCommitted: committed, ListAborted: committed, Partitions: partitions, Borrow: true,
		Rack: req.Rack, Listener: c.s.o.Listener,
	}
	if session != nil {
		f.Rest = session.take()
		f.Partitions = session.ask()
	}
	if len(f.Partitions) == 0 {
		return nil
	}
	if c.unanswered.Load() == 0 {
		fc.start(f, session)
		return nil
	}
	// Records that were read now would only wait in memory. The reader goes on, so that it notices if the client leaves.
	k.owe()
	k.deferred = func() { fc.start(f, session) }
	return nil
}

// start passes the fetch to the port. The caller is owed a done.
func (fc *fetchCall) start(f broker.Fetch, session *fetchSession) {
	memory := newFetchMemory(fc.k)
	f.Memory = memory
	finish := func(r broker.Fetched) { fc.finish(r, session, memory) }
	fc.k.owe()
	fc.c.watch(fc.k, fc.ask(f, session, func(r broker.Fetched) {
		if memory.missing == 0 {
			finish(r)
			return
		}
		discard(r)
		time.AfterFunc(0, func() { // this goroutine may be a replica's. The wait ends with the connection.
			memory.await(memory.missing)
			again := f
			if again.Deadline = (time.Time{}); session != nil {
				again.Partitions = session.ask()
			}
			fc.ask(again, session, finish)
		})
	}))
}

// discard frees a result that the client will not get.
func discard(r broker.Fetched) {
	for i := range r.Partitions {
		if place := r.Partitions[i].Resting; place != nil {
			place.Leave()
		}
	}
	r.Release()
}

// finish makes a result of the port the response.
func (fc *fetchCall) finish(r broker.Fetched, session *fetchSession, memory *fetchMemory) {
	for i := range r.Partitions {
		if p := &r.Partitions[i]; p.Pending {
			p.Err = nil // a client would not show an outage of the object store, but back off from all partitions of this node
		}
	}
	fc.fetched = r
	if session != nil {
		topics, news := session.answered(r.Partitions, fc.req.IsolationLevel == readCommitted)
		if fc.req.SessionEpoch != epochBegin {
			fc.req.Topics, fc.fetched.Partitions = topics, news
		}
	}
	fc.k.release = r.Release
	memory.settle(int(fc.bytes()))
	fc.k.done()
}

// ask asks the port, and again whenever partitions of the session have been stirred.
func (fc *fetchCall) ask(f broker.Fetch, s *fetchSession, done func(broker.Fetched)) (cancel func()) {
	if f.Rest == nil {
		return fc.c.s.port.Fetch(f, done)
	}
	first := fc.c.s.port.Fetch(f, func(r broker.Fetched) {
		if !r.Stirred {
			done(r)
			return
		}
		r.Release()
		again := f
		again.Partitions = s.ask()
		fc.ask(again, s, done)
	})
	return func() {
		s.restClosed.Store(true)
		f.Rest.Close() // for those that were asked later
		first()
	}
}

// wanted begins, continues or ends a session as the request says, and returns what the port is to be asked for: partitions, or
// the session that knows them. It sets empty where the port is not asked.
func (fc *fetchCall) wanted() ([]broker.FetchPartition, *fetchSession) {
	c, req, named := fc.c, fc.req, fc.partitions()
	if fc.k.version < fetchSessions {
		req.SessionID, req.SessionEpoch = 0, epochFinal
	}
	var s *fetchSession
	switch req.SessionEpoch {
	case epochFinal:
		if c.session != nil && c.session.id == req.SessionID {
			c.endSession()
		}
		fc.empty = fc.k.overdrawn()
	case epochBegin:
		c.endSession()
		if fc.empty = fc.k.overdrawn(); !fc.empty {
			s = c.beginSession(fc.k.version, named)
		}
	default:
		if fc.errorCode = c.continueSession(req, named); fc.errorCode != 0 {
			fc.empty = true
			return nil, nil
		}
		s = c.session
		fc.empty = len(s.partitions) == 0 || fc.k.overdrawn()
	}
	if s == nil {
		return named, nil
	}
	if fc.sessionID = s.id; fc.empty || len(s.partitions) == 0 {
		return nil, nil
	}
	return nil, s
}

// partitions lists what is asked for, in the order of the request.
func (fc *fetchCall) partitions() []broker.FetchPartition {
	n := 0
	for i := range fc.req.Topics {
		n += len(fc.req.Topics[i].Partitions)
	}
	list := make([]broker.FetchPartition, 0, n)
	for i := range fc.req.Topics {
		t := &fc.req.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			list = append(list, broker.FetchPartition{
				Topic: t.Topic, TopicID: t.TopicID, Partition: record.Partition(p.Partition),
				From:  record.Offset(p.FetchOffset),
				Epoch: record.Epoch(p.CurrentLeaderEpoch), LastEpoch: record.Epoch(p.LastFetchedEpoch),
				MaxBytes: int(max(p.PartitionMaxBytes, 0)),
			})
		}
	}
	return list
}

// bytes is the size of the batches that were fetched, and of the lists of aborted transactions.
func (fc *fetchCall) bytes() (n int64) {
	for i := range fc.fetched.Partitions {
		n += int64(len(fc.fetched.Partitions[i].Aborted)) * abortedBytes
		for _, b := range fc.fetched.Partitions[i].Batches {
			n += int64(len(b))
		}
	}
	return n
}

// encode appends the answer.
func (fc *fetchCall) encode(o *output) {
	v, flexible := fc.k.version, fc.k.flexible
	o.int32(o.throttleMs)
	if v >= fetchSessions {
		o.int16(fc.errorCode)
		o.int32(fc.sessionID)
	}
	topics := fc.req.Topics
	if fc.empty {
		topics = nil
	}
	o.count(len(topics), flexible)
	at := 0
	for i := range topics {
		t := &topics[i]
		if v >= fetchTopicIDs {
			o.head = append(o.head, t.TopicID[:]...)
		} else {
			o.text(t.Topic, flexible)
		}
		o.count(len(t.Partitions), flexible)
		for j := range t.Partitions {
			must(at < len(fc.fetched.Partitions), "port answered %d partitions of more", at)
			fc.partition(o, t, t.Partitions[j].Partition, &fc.fetched.Partitions[at])
			at++
		}
		o.noTags(flexible)
	}
	fc.endpoints(o)
}

// partition appends the answer for one partition.
func (fc *fetchCall) partition(o *output, t *kmsg.FetchRequestTopic, p int32, r *broker.FetchedPartition) {
	v, flexible := fc.k.version, fc.k.flexible
	hw, lso, start := int64(r.HighWatermark), int64(r.LastStable), int64(r.LogStart)
	if r.Err != nil {
		hw, lso, start = -1, -1, -1
	}
	o.int32(p)
	o.int16(fc.k.code(r.Err))
	o.int64(hw)
	o.int64(lso)
	if v >= fetchLogStart {
		o.int64(start)
	}
	if fc.req.IsolationLevel == readCommitted {
		o.count(len(r.Aborted), flexible)
		for _, a := range r.Aborted {
			o.int64(int64(a.Producer))
			o.int64(int64(a.First))
			o.noTags(flexible)
		}
	} else {
		o.count(-1, flexible)
	}
	if v >= fetchReplica {
		o.int32(cmp.Or(int32(r.Preferred), noNode))
	}
	n := 0
	for _, b := range r.Batches {
		n += len(b)
	}
	o.count(n, flexible)
	for _, b := range r.Batches {
		o.splice(b)
	}
	if flexible {
		fc.hints(o, t, p, r)
	}
}

// hints appends the tagged fields of a partition: where the reader's log has diverged, and who leads.
func (fc *fetchCall) hints(o *output, t *kmsg.FetchRequestTopic, p int32, r *broker.FetchedPartition) {
	code := fault.CodeOf(r.Err)
	leader, epoch := noNode, int32(record.NoEpoch)
	if fc.k.version >= fetchEndpoints &&
		(code.Kafka() == fault.NotLeader.Kafka() || code == fault.FencedLeaderEpoch) {
		leader, epoch = fc.nodes.leader(t.Topic, t.TopicID, record.Partition(p))
	}
	led := leader != noNode
	tags := byte(0)
	if r.Diverging != nil {
		tags++
	}
	if led {
		tags++
	}
	o.head = append(o.head, tags)
	if r.Diverging != nil {
		o.head = append(o.head, 0, 13) // tag, size
		o.int32(int32(r.Diverging.Epoch))
		o.int64(int64(r.Diverging.End))
		o.noTags(true)
	}
	if led {
		o.head = append(o.head, 1, 9) // tag, size
		o.int32(leader)
		o.int32(epoch)
		o.noTags(true)
	}
}

// endpoints appends the tagged fields of the answer: the addresses of leaders that were named.
func (fc *fetchCall) endpoints(o *output) {
	if !fc.k.flexible {
		return
	}
	nodes := fc.nodes.list()
	if len(nodes) == 0 {
		o.noTags(true)
		return
	}
	var inner output
	inner.count(len(nodes), true)
	for _, n := range nodes {
		inner.int32(n.id)
		inner.text(n.host, true)
		inner.int32(n.port)
		if n.rack == nil {
			inner.count(-1, true)
		} else {
			inner.text(*n.rack, true)
		}
		inner.noTags(true)
	}
	o.head = append(o.head, 1, 0) // one tagged field, tag 0
	o.head = binary.AppendUvarint(o.head, uint64(len(inner.head)))
	o.head = append(o.head, inner.head...)
}
