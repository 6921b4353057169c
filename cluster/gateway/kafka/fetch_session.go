package kafka

// Incremental fetch sessions (KIP-227): the door remembers what a reader has asked for and what it was told, so that requests and
// answers name only what has changed.
//
// A session belongs to its connection, which has at most one. So nobody else can use or end it, and nothing has to be evicted.
// A client that comes back on another connection is told FETCH_SESSION_ID_NOT_FOUND and begins anew, as after an eviction.
//
// The port is asked for the partitions that are awake. A large session leaves the others in a broker.Rest, so that a request costs
// what has changed and not what is read. One of each topic is always awake: who may read it is checked with every request.

import (
	"math"
	"slices"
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

// leastResting is from how many partitions on a session has a Rest. Fewer are looked at in less time than waking one takes.
const leastResting = 32

// fetchSession is the session of a connection. All of it is the reader's, but for partitions and awake while it is busy.
type fetchSession struct {
	id, epoch int32 // epoch is that of the next request
	byID      bool  // its topics are named by their ids
	bytes     int64 // counted against Options.SessionBytes
	index     map[partitionKey]int

	busy       atomic.Bool // the port has a request of it
	partitions []sessionPartition
	awake      []int        // of partitions, in the order in which they are asked for
	rest       *broker.Rest // nil: all are awake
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
	place *broker.Resting // nil while it is awake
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
		if c.session.rest != nil {
			c.session.rest.Close()
		}
		c.session = nil
	}
}

// update takes what is asked of partitions now, and returns the cost of those that are new.
func (s *fetchSession) update(asked []broker.FetchPartition) (cost int64) {
	for i := range asked {
		key := keyOf(&asked[i])
		if at, known := s.index[key]; known {
			s.partitions[at].asked = asked[i]
			s.wake(at)
			continue
		}
		s.index[key] = len(s.partitions)
		s.awake = append(s.awake, len(s.partitions))
		s.partitions = append(s.partitions, sessionPartition{asked: asked[i], told: untold})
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
	if s.rest != nil { // its places are known by numbers that change now
		for i := range s.partitions {
			s.wake(i)
		}
	}
	index, kept := make(map[partitionKey]int, len(s.index)), make([]sessionPartition, 0, len(s.index))
	awake := make([]int, 0, len(s.index))
	for _, i := range s.awake {
		p := &s.partitions[i]
		if _, stays := s.index[keyOf(&p.asked)]; stays {
			index[keyOf(&p.asked)] = len(kept)
			awake, kept = append(awake, len(kept)), append(kept, *p)
		}
	}
	s.index, s.partitions, s.awake = index, kept, awake
	return cost
}

func (s *fetchSession) wake(i int) {
	if p := &s.partitions[i]; p.place != nil {
		p.place.Leave()
		p.place, s.awake = nil, append(s.awake, i)
	}
}

// take makes the session busy until answered, and returns its Rest.
func (s *fetchSession) take() *broker.Rest {
	s.busy.Store(true)
	if s.rest == nil && len(s.partitions) >= leastResting {
		s.rest = &broker.Rest{}
	}
	return s.rest
}

// ask lists the partitions that the port is asked for.
func (s *fetchSession) ask() []broker.FetchPartition {
	if s.rest != nil {
		for _, place := range s.rest.Stirred() {
			if i := place.Tag; i < len(s.partitions) && s.partitions[i].place == place {
				s.wake(i)
			}
		}
	}
	list := make([]broker.FetchPartition, len(s.awake))
	for n, i := range s.awake {
		list[n] = s.partitions[i].asked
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
	must(len(all) == len(s.awake), "port answered %d partitions of %d", len(all), len(s.awake))
	starved, awake := -1, s.awake[:0]
	for n, i := range s.awake {
		a, p := &all[n], &s.partitions[i]
		now := watermarks{a.HighWatermark, a.LastStable, a.LogStart}
		if a.Err != nil || a.Diverging != nil || a.Preferred != 0 {
			now = untold // so that the end of it is told too
		}
		end := now.high
		if committed {
			end = now.stable
		}
		if starved < 0 && len(a.Batches) == 0 && now != untold && p.asked.From < end {
			starved = len(awake)
		}
		if now == untold || now != p.told || len(a.Batches) > 0 {
			topics, news = withPartition(topics, &p.asked), append(news, *a)
		}
		if p.told, p.place = now, a.Resting; p.place != nil {
			p.place.Tag = i
		} else {
			awake = append(awake, i)
		}
	}
	if s.awake = awake; starved > 0 {
		s.awake = slices.Concat(awake[starved:], awake[:starved])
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
