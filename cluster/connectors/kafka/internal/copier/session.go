package copier

// A session is the client's half of an incremental fetch session (KIP-227). The first request lists all partitions. Each later one lists
// those whose offset has moved, and those to forget, and its response those that have changed:
//
//	epoch 0   a/0@5 a/1@9 b/0@0    →   a/0: 2 records, a/1, b/0
//	epoch 1   a/0@7                →   nothing: all three are as they were
//	epoch 2   forget b/0           →   a/1: 1 record
//
// A broker that grants no session, or keeps losing it, gets full requests. Their first partitions are those served longest ago, since a
// broker fills its response in the request's order.

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// partitionBytes limits a partition's part of a response, and so how long the others wait for their turn.
	partitionBytes = 2 << 20
	// After maxSessionLosses in a row, a broker gets no request for a session during sessionPause.
	maxSessionLosses = 3
	sessionPause     = 5 * time.Minute
)

// slot is a partition in a session.
type slot struct {
	owner  *partition
	source mirror.Partition
	epoch  record.Epoch
	from   record.Offset

	dirty    bool   // the broker has not been told this offset
	answered bool   // a response has named it, so one that does not confirms it
	served   uint64 // the request that last brought records
}

type partitionID struct {
	topic  record.TopicID
	number int32
}

type session struct {
	slots     map[partitionName]*slot
	ids       map[partitionID]*slot // those that have one
	dirty     []*slot
	forgotten map[partitionName]mirror.Partition

	id, epoch   int32 // epoch is that of the next request; 0: it is a full one
	reset, byID bool
	requests    uint64
	losses      int
	pausedUntil time.Time
}

func newSession() session {
	return session{slots: map[partitionName]*slot{}, ids: map[partitionID]*slot{}, forgotten: map[partitionName]mirror.Partition{}}
}

func (s *session) add(one *slot) {
	name := nameOf(one.source)
	if _, held := s.forgotten[name]; held {
		s.reset = true // the broker would leave out what it has told the earlier slot
	}
	if s.slots[name] = one; !one.source.ID.IsZero() {
		s.ids[partitionID{one.source.ID, name.number}] = one
	}
	s.move(one, one.from)
}

func (s *session) move(one *slot, from record.Offset) {
	if one.from = from; !one.dirty {
		one.dirty, s.dirty = true, append(s.dirty, one)
	}
}

func (s *session) remove(one *slot) {
	name := nameOf(one.source)
	delete(s.slots, name)
	delete(s.ids, partitionID{one.source.ID, name.number})
	s.forgotten[name] = one.source
	if one.dirty {
		s.dirty = slices.DeleteFunc(s.dirty, func(o *slot) bool { return o == one })
	}
}

// request returns the next request, and whether it may name the topics by their IDs. settle or broken must follow before another.
func (s *session) request(now time.Time, maxBytes int, wait time.Duration) (*kmsg.FetchRequest, bool) {
	if byID := len(s.ids) == len(s.slots); s.reset || byID != s.byID {
		s.epoch, s.reset, s.byID = 0, false, byID
	}
	req, listed := site.NewFetch(maxBytes, wait), s.dirty
	if req.SessionID, req.SessionEpoch = s.id, s.epoch; s.epoch == 0 {
		listed = slices.Collect(maps.Values(s.slots))
		clear(s.forgotten)
	}
	if now.Before(s.pausedUntil) {
		req.SessionEpoch = -1
	}
	slices.SortFunc(listed, func(a, b *slot) int {
		return cmp.Or(cmp.Compare(a.served, b.served), cmp.Compare(a.source.Topic, b.source.Topic), int(a.source.Number-b.source.Number))
	})
	for _, one := range listed {
		site.AddToFetch(req, one.source, one.epoch, one.from, partitionBytes)
		one.dirty = false
	}
	for _, p := range s.forgotten {
		req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{
			Topic: p.Topic, TopicID: p.ID, Partitions: []int32{int32(p.Number)},
		})
	}
	s.dirty, s.requests = s.dirty[:0], s.requests+1
	clear(s.forgotten)
	return req, s.byID
}

// settle takes a response, and calls see for each of its partitions that is still wanted at the offset that was sent. see may change the
// session. An error concerns all partitions.
func (s *session) settle(now time.Time, resp *kmsg.FetchResponse, see func(*slot, *fetchedPartition)) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		if isSessionError(err) {
			if s.losses++; s.losses >= maxSessionLosses {
				s.losses, s.pausedUntil = 0, now.Add(sessionPause)
			}
		}
		s.broken()
		return err
	}
	if s.epoch > 0 {
		s.losses = 0
	}
	if s.id, s.epoch = resp.SessionID, s.epoch%math.MaxInt32+1; s.id == 0 {
		s.epoch = 0
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			one := s.slots[partitionName{t.Topic, p.Partition}]
			if resp.Version >= site.FetchByID {
				one = s.ids[partitionID{t.TopicID, p.Partition}]
			}
			if one == nil || one.dirty {
				continue
			}
			if one.answered = true; len(p.RecordBatches) > 0 {
				one.served = s.requests
			}
			see(one, p)
		}
	}
	return nil
}

// broken makes the next request a full one, which also closes the earlier session.
func (s *session) broken() { s.epoch = 0 }

func isSessionError(err error) bool {
	return errors.Is(err, kerr.FetchSessionIDNotFound) || errors.Is(err, kerr.InvalidFetchSessionEpoch) ||
		errors.Is(err, kerr.FetchSessionTopicIDError)
}
