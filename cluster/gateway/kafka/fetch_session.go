package kafka

// Incremental fetch sessions (KIP-227): the door remembers what a reader has asked for and what it was told, so that requests and
// answers name only what has changed.
//
// A session belongs to its connection, which has at most one. So nobody else can use or end it, and nothing has to be evicted.
// A client that comes back on another connection is told FETCH_SESSION_ID_NOT_FOUND and begins anew, as after an eviction. The
// port is asked for all partitions of the session every time: it checks who may read them, and knows nothing of sessions.

import (
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// The epochs of a request that names all its partitions.
const (
	epochBegin int32 = 0  // and asks for a session
	epochFinal int32 = -1 // and asks for none
)

// sessionShare says that one session may have a quarter of Options.SessionBytes.
const sessionShare = 4

// fetchSession is the session of a connection. All of it is the reader's, but for partitions and first while it is busy.
type fetchSession struct {
	id, epoch int32 // epoch is that of the next request
	byID      bool  // its topics are named by their ids
	bytes     int64 // counted against Options.SessionBytes
	index     map[partitionKey]int

	busy       atomic.Bool // the port has a request of it
	partitions []sessionPartition
	first      int // of partitions: the one that is asked for first
}

type partitionKey struct {
	topic     string
	id        record.TopicID
	partition record.Partition
}

func keyOf(p *broker.FetchPartition) partitionKey {
	return partitionKey{p.Topic, p.TopicID, p.Partition}
}

// cost is what a partition takes in a session and in the request that is under way, in bytes.
func (k partitionKey) cost() int64 { return elementBytes + int64(len(k.topic)) }

type sessionPartition struct {
	asked broker.FetchPartition
	told  watermarks
}

// watermarks are what an answer says of a partition beside its records.
type watermarks struct{ high, stable, start record.Offset }

// untold equals no watermarks of an answer.
var untold = watermarks{-1, -1, -1}

// beginSession makes the session of a request that names all its partitions. It makes none where there is no room, or where a
// partition is named twice: the request is answered all the same.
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

// continueSession changes the session as an incremental request says. It returns the error code of a refusal, else 0.
func (c *conn) continueSession(req *kmsg.FetchRequest, asked []broker.FetchPartition) int16 {
	s := c.session
	switch {
	case s == nil || s.id != req.SessionID:
		return wireFetchSessionIDNotFound
	case s.epoch != req.SessionEpoch || s.busy.Load(): // who has not had the last answer cannot know what has changed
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

// keep counts n more bytes for the session, and reports whether there is room for it.
func (c *conn) keep(n int64) bool {
	c.session.bytes += n
	all := c.s.sessionBytes.Add(n)
	return n <= 0 || all <= c.s.o.SessionBytes && c.session.bytes <= c.s.o.SessionBytes/sessionShare
}

// endSession forgets the session, if there is one. A request of it that is under way is still answered.
func (c *conn) endSession() {
	if c.session != nil {
		c.s.sessionBytes.Add(-c.session.bytes)
		c.session = nil
	}
}

// update takes what is asked of partitions now, and returns the cost of those that are new.
func (s *fetchSession) update(asked []broker.FetchPartition) (cost int64) {
	for i := range asked {
		key := keyOf(&asked[i])
		if at, known := s.index[key]; known {
			s.partitions[at].asked = asked[i]
			continue
		}
		s.index[key] = len(s.partitions)
		s.partitions = append(s.partitions, sessionPartition{asked[i], untold})
		cost += key.cost()
	}
	return cost
}

// forget takes partitions out, and returns their cost. The others keep their order, in memory that is no larger than they need.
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
	index, kept := make(map[partitionKey]int, len(s.index)), make([]sessionPartition, 0, len(s.index))
	for n := range s.partitions {
		p := s.at(n)
		if _, stays := s.index[keyOf(&p.asked)]; stays {
			index[keyOf(&p.asked)] = len(kept)
			kept = append(kept, *p)
		}
	}
	s.index, s.partitions, s.first = index, kept, 0
	return cost
}

// at is the partition that is asked for in place n.
func (s *fetchSession) at(n int) *sessionPartition {
	if n += s.first; n >= len(s.partitions) {
		n -= len(s.partitions)
	}
	return &s.partitions[n]
}

// ask lists all partitions for the port. The session is busy until answered.
func (s *fetchSession) ask() []broker.FetchPartition {
	s.busy.Store(true)
	list := make([]broker.FetchPartition, len(s.partitions))
	for n := range list {
		list[n] = s.at(n).asked
	}
	return list
}

// answered takes the port's answer to ask, and returns the partitions that have something new to say, with their answers.
//
// The first partition whose records found no room comes first the next time, and so gets some: else those before it could keep it
// waiting for ever.
func (s *fetchSession) answered(all []broker.FetchedPartition, committed bool) (
	topics []kmsg.FetchRequestTopic, news []broker.FetchedPartition,
) {
	defer s.busy.Store(false)
	must(len(all) == len(s.partitions), "port answered %d partitions of %d", len(all), len(s.partitions))
	starved := -1
	for n := range all {
		a, p := &all[n], s.at(n)
		now := watermarks{a.HighWatermark, a.LastStable, a.LogStart}
		if a.Err != nil || a.Diverging != nil {
			now = untold // so that the end of it is told too
		}
		end := now.high
		if committed {
			end = now.stable
		}
		if starved < 0 && len(a.Batches) == 0 && now != untold && p.asked.From < end {
			starved = n
		}
		if now == untold || now != p.told || len(a.Batches) > 0 {
			topics, news = withPartition(topics, &p.asked), append(news, *a)
		}
		p.told = now
	}
	if starved > 0 {
		s.first = (s.first + starved) % len(s.partitions)
	}
	return topics, news
}

// withPartition appends a partition to its topic where that is the last one, else with its topic.
func withPartition(topics []kmsg.FetchRequestTopic, p *broker.FetchPartition) []kmsg.FetchRequestTopic {
	if n := len(topics); n == 0 || topics[n-1].Topic != p.Topic || topics[n-1].TopicID != p.TopicID {
		topics = append(topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.TopicID})
	}
	last := &topics[len(topics)-1]
	last.Partitions = append(last.Partitions, kmsg.FetchRequestTopicPartition{Partition: int32(p.Partition)})
	return topics
}
