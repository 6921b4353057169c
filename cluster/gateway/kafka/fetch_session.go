package kafka

// Incremental fetch sessions (KIP-227): the gateway remembers which partitions a consumer fetches and what was last returned for
// them, so that requests and responses list only what has changed.
//
// A session belongs to its connection, which has at most one. So no other client can use or close it, and nothing has to be
// evicted. A client that reconnects gets FETCH_SESSION_ID_NOT_FOUND and starts a new session, as after an eviction.
//
// Only the active partitions are passed to the broker. A large session parks its idle partitions in a broker.Rest, so that the
// cost of a request depends on what has changed, not on the session's size. One partition of each topic always stays active, so
// that the topic's ACLs are checked on every request.

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// The session epochs of a full fetch request.
const (
	epochBegin int32 = 0  // requests a new session
	epochFinal int32 = -1 // requests no session
)

// sessionShare says that one session may have a quarter of Options.SessionBytes.
const sessionShare = 4

// minPartitionsToPark is the session size from which idle partitions are parked. Checking fewer takes less time than waking one.
const minPartitionsToPark = 32

// fetchSession is the fetch session of a connection. The reader goroutine owns it, except for partitions and active while it is
// busy.
type fetchSession struct {
	id, epoch int32 // epoch is that of the next request
	byID      bool  // its topics are named by their ids
	bytes     int64 // counted against Options.SessionBytes
	index     map[partitionKey]int

	busy       atomic.Bool // the broker is serving a request of this session
	partitions []sessionPartition
	active     []int        // indexes of the active partitions, in fetch order
	rest       *broker.Rest // the idle partitions; nil: all are active
	restClosed atomic.Bool  // a long poll was ended early; no fetch would wait with that rest again
}

type partitionKey struct {
	topic     string
	id        record.TopicID
	partition record.Partition
}

func keyOf(p *broker.FetchPartition) partitionKey {
	return partitionKey{p.Topic, p.TopicID, p.Partition}
}

// cost returns the bytes that a partition takes in a session and in the request in flight.
func (k partitionKey) cost() int64 { return elementBytes + int64(len(k.topic)) }

type sessionPartition struct {
	asked broker.FetchPartition
	told  watermarks
	place *broker.Resting // nil while it is active
}

// watermarks are the offsets that a response reports for a partition besides its records.
type watermarks struct{ high, stable, start record.Offset }

// unreported differs from the watermarks of every response.
var unreported = watermarks{-1, -1, -1}

// beginSession creates a session for a full fetch request. It creates none if there is no room or a partition is listed twice;
// the request is still served.
func (c *conn) beginSession(version int16, asked []broker.FetchPartition) *fetchSession {
	s := &fetchSession{epoch: 1, byID: version >= fetchTopicIDs, index: make(map[partitionKey]int, len(asked))}
	for s.id == 0 {
		s.id = int32(c.s.lastSession.Add(1) & math.MaxInt32)
	}
	c.session = s
	if !c.keep(s.update(asked)) || len(s.partitions) != len(asked) {
		c.endSession()
	}
	return c.session
}

// continueSession applies an incremental request to the session. It returns a Kafka error code, or 0.
func (c *conn) continueSession(req *kmsg.FetchRequest, asked []broker.FetchPartition) int16 {
	s := c.session
	switch {
	case s == nil || s.id != req.SessionID:
		return wireFetchSessionIDNotFound
	case s.epoch != req.SessionEpoch || s.busy.Load(): // a client without the last response cannot know what has changed
		return wireInvalidFetchSessionEpoch
	case s.byID != (req.Version >= fetchTopicIDs):
		return wireFetchSessionTopicIDError
	}
	s.epoch = s.epoch%math.MaxInt32 + 1
	more := s.update(asked)
	if !c.keep(more - s.forget(req.ForgottenTopics)) {
		c.endSession()
		return wireFetchSessionIDNotFound
	}
	return 0
}

// keep charges n more bytes to the session, and reports whether they fit.
func (c *conn) keep(n int64) bool {
	c.session.bytes += n
	c.accounts[forSessions].Force(n)
	all := c.s.sessionBytes.Add(n)
	return n <= 0 || all <= c.s.o.SessionBytes && c.session.bytes <= c.s.o.SessionBytes/sessionShare &&
		c.accounts[forSessions].SessionRoom() >= c.s.o.Responses.Limit()/shareReservePart
}

// endSession closes the session, if there is one. A request in flight still gets its response.
func (c *conn) endSession() {
	if c.session != nil {
		c.s.sessionBytes.Add(-c.session.bytes)
		c.accounts[forSessions].Give(c.session.bytes)
		if c.session.rest != nil {
			c.session.rest.Close()
		}
		c.session = nil
	}
}

// update adds or updates the requested partitions, and returns the cost of the new ones.
func (s *fetchSession) update(asked []broker.FetchPartition) (cost int64) {
	for i := range asked {
		key := keyOf(&asked[i])
		if at, known := s.index[key]; known {
			s.partitions[at].asked = asked[i]
			s.wake(at)
			continue
		}
		s.index[key] = len(s.partitions)
		s.active = append(s.active, len(s.partitions))
		s.partitions = append(s.partitions, sessionPartition{asked: asked[i], told: unreported})
		cost += key.cost()
	}
	return cost
}

// forget removes partitions, and returns their cost. The others keep their order, and are copied so that no excess memory is
// retained.
func (s *fetchSession) forget(topics []kmsg.FetchRequestForgottenTopic) (cost int64) {
	for _, t := range topics {
		for _, p := range t.Partitions {
			key := partitionKey{t.Topic, t.TopicID, record.Partition(p)}
			if _, known := s.index[key]; known {
				delete(s.index, key)
				cost += key.cost()
			}
		}
	}
	if cost == 0 {
		return 0
	}
	if s.rest != nil { // parked partitions are tagged with indexes that are about to change
		s.wakeAll()
	}
	index, kept := make(map[partitionKey]int, len(s.index)), make([]sessionPartition, 0, len(s.index))
	active := make([]int, 0, len(s.index))
	for _, i := range s.active {
		p := &s.partitions[i]
		if _, stays := s.index[keyOf(&p.asked)]; stays {
			index[keyOf(&p.asked)] = len(kept)
			active, kept = append(active, len(kept)), append(kept, *p)
		}
	}
	s.index, s.partitions, s.active = index, kept, active
	return cost
}

func (s *fetchSession) wake(i int) {
	if p := &s.partitions[i]; p.place != nil {
		p.place.Leave()
		p.place, s.active = nil, append(s.active, i)
	}
}

func (s *fetchSession) wakeAll() {
	for i := range s.partitions {
		s.wake(i)
	}
}

// take marks the session busy until the response is built, and returns its set of idle partitions.
func (s *fetchSession) take() *broker.Rest {
	s.busy.Store(true)
	if s.restClosed.Swap(false) {
		s.wakeAll()
		s.rest = nil
	}
	if s.rest == nil && len(s.partitions) >= minPartitionsToPark {
		s.rest = &broker.Rest{}
	}
	return s.rest
}

// ask returns the partitions to fetch from the broker: the active ones, and idle ones that have changed.
func (s *fetchSession) ask() []broker.FetchPartition {
	if s.rest != nil {
		for _, place := range s.rest.Stirred() {
			if i := place.Tag; i < len(s.partitions) && s.partitions[i].place == place {
				s.wake(i)
			}
		}
	}
	list := make([]broker.FetchPartition, len(s.active))
	for n, i := range s.active {
		list[n] = s.partitions[i].asked
	}
	return list
}

// answered processes the broker's results, and returns the partitions that have changed, with their results.
//
// The first partition whose records did not fit comes first in the next fetch. Otherwise the partitions before it could starve
// it.
func (s *fetchSession) answered(all []broker.FetchedPartition, committed bool) (
	topics []kmsg.FetchRequestTopic, news []broker.FetchedPartition,
) {
	defer s.busy.Store(false)
	must(len(all) == len(s.active), "port answered %d partitions of %d", len(all), len(s.active))
	starved, active := -1, s.active[:0]
	for n, i := range s.active {
		a, p := &all[n], &s.partitions[i]
		now := watermarks{a.HighWatermark, a.LastStable, a.LogStart}
		if a.Err != nil || a.Diverging != nil || a.Preferred != 0 {
			now = unreported // so that the end of this state is reported too
		}
		end := now.high
		if committed {
			end = now.stable
		}
		if starved < 0 && len(a.Batches) == 0 && now != unreported && p.asked.From < end {
			starved = len(active)
		}
		if now == unreported || now != p.told || len(a.Batches) > 0 {
			topics, news = withPartition(topics, &p.asked), append(news, *a)
		}
		p.told, p.place = now, a.Resting
		if p.place != nil {
			p.place.Tag = i
		} else {
			active = append(active, i)
		}
	}
	s.active = active
	if starved > 0 {
		s.active = slices.Concat(active[starved:], active[:starved])
	}
	return topics, news
}

// withPartition appends a partition to the last topic if it belongs to that, and otherwise under a new topic.
func withPartition(topics []kmsg.FetchRequestTopic, p *broker.FetchPartition) []kmsg.FetchRequestTopic {
	if n := len(topics); n == 0 || topics[n-1].Topic != p.Topic || topics[n-1].TopicID != p.TopicID {
		topics = append(topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.TopicID})
	}
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions, kmsg.FetchRequestTopicPartition{Partition: int32(p.Partition)})
	return topics
}
