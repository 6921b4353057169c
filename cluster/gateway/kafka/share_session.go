package kafka

// Share sessions (KIP-932). A session remembers the partitions of one member, and orders its requests by an epoch: 0 opens it, and
// -1 closes it. It belongs to its connection, and only the reader uses it. When it ends, the member's records are released.

import (
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxShareMemberBytes bounds a member id, which queues keep as the holder of records. Clients send a UUID.
const maxShareMemberBytes = 255

type shareKey struct{ group, member string }

// shareSession is the session of one member.
type shareSession struct {
	broker.ShareMember
	epoch int32 // of the next request
	bytes int64 // charged to the budget of sessions

	// fetched has every partition that was in the session, with false once it is forgotten: the member may still hold its records.
	fetched map[record.TopicPartition]bool
	order   []record.TopicPartition // the same partitions
	cancel  func()                  // of the newest fetch
}

func checkShareMember(groupID, memberID *string) error {
	if groupID == nil || memberID == nil || *groupID == "" || *memberID == "" || len(*memberID) > maxShareMemberBytes {
		return fault.New(fault.InvalidRequest, "the request needs a group id, and a member id of 1 to %d bytes", maxShareMemberBytes)
	}
	return nil
}

// shareSessionFor opens or continues the session of a request. Errors: fault.InvalidRequest, fault.ShareSessionNotFound,
// fault.InvalidShareSessionEpoch.
func (c *conn) shareSessionFor(k *call, groupID, memberID *string, epoch int32) (*shareSession, error) {
	if err := checkShareMember(groupID, memberID); err != nil {
		return nil, err
	}
	key := shareKey{*groupID, *memberID}
	s := c.shareSessions[key]
	switch {
	case epoch == epochBegin && k.key != keyShareFetch:
		return nil, fault.New(fault.InvalidShareSessionEpoch, "only ShareFetch opens a share session")
	case epoch == epochBegin && s == nil:
		s = &shareSession{fetched: map[record.TopicPartition]bool{}, cancel: func() {}}
		c.shareSessions[key] = s
	case epoch == epochBegin:
		for tp := range s.fetched {
			s.fetched[tp] = false
		}
	case s == nil:
		return nil, fault.New(fault.ShareSessionNotFound, "the member has no share session on this connection").WithHint("open one with epoch 0")
	case epoch != epochFinal && epoch != s.epoch:
		return nil, fault.New(fault.InvalidShareSessionEpoch, "the share session expects epoch %d, not %d", s.epoch, epoch).
			WithHint("open a new one with epoch 0")
	}
	s.ShareMember, s.epoch = broker.ShareMember{Who: k.who, Group: key.group, Member: key.member}, max(epoch+1, 1)
	return s, nil
}

// updateShareSession adds and forgets the partitions that a request names. Error: fault.ShareSessionLimitReached, which ends the
// session.
func (c *conn) updateShareSession(s *shareSession, req *kmsg.ShareFetchRequest) error {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := partitionOfID(t.TopicID, p.Partition)
			if _, known := s.fetched[tp]; !known {
				s.order = append(s.order, tp)
			}
			s.fetched[tp] = true
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, p := range t.Partitions {
			if tp := partitionOfID(t.TopicID, p); s.fetched[tp] {
				s.fetched[tp] = false
			}
		}
	}
	more := int64(elementBytes+len(s.Group)+len(s.Member)+len(s.order)*sharePartitionBytes) - s.bytes
	if more == 0 {
		return nil
	}
	s.bytes, c.shareBytes = s.bytes+more, c.shareBytes+more
	c.accounts[forSessions].Force(more)
	all, most := c.s.shareBytes.Add(more), c.s.o.SessionBytes
	if all <= most && c.shareBytes <= most/shareConnectionPart && c.accounts[forSessions].SessionRoom() >= 0 {
		return nil
	}
	c.abandonShareSession(s)
	return fault.New(fault.ShareSessionLimitReached, "the share sessions of this node, client or connection use all of their memory").
		WithHint("use fewer members, or subscribe to fewer partitions")
}

// Share sessions have a budget of Options.SessionBytes beside that of fetch sessions, because members cannot do without them.
const (
	sharePartitionBytes = 128
	shareConnectionPart = 32 // one connection may use this fraction
	shareReservePart    = 32 // fetch sessions leave this fraction of Options.Responses to share sessions
)

func partitionOfID(id record.TopicID, p int32) record.TopicPartition {
	return record.TopicPartition{Topic: id, Partition: record.Partition(p)}
}

// partitions returns those to fetch, from a random one on, so that a backlog starves none and members spread over them.
func (s *shareSession) partitions() []record.TopicPartition {
	all := slices.DeleteFunc(slices.Clone(s.order), func(tp record.TopicPartition) bool { return !s.fetched[tp] })
	if len(all) < 2 {
		return all
	}
	first := rand.N(len(all))
	return slices.Concat(all[first:], all[:first])
}

// closeShareSession ends a session, and returns the request that applies its last acknowledgements and releases its other records.
func (c *conn) closeShareSession(s *shareSession, last []broker.PartitionAcknowledgements) broker.ShareAcknowledge {
	s.cancel()
	delete(c.shareSessions, shareKey{s.Group, s.Member})
	c.shareBytes -= s.bytes
	c.s.shareBytes.Add(-s.bytes)
	c.accounts[forSessions].Give(s.bytes)
	for _, p := range last {
		delete(s.fetched, p.TopicPartition)
	}
	for tp := range s.fetched {
		last = append(last, broker.PartitionAcknowledgements{TopicPartition: tp})
	}
	return broker.ShareAcknowledge{ShareMember: s.ShareMember, Partitions: last, Release: true}
}

// abandonShareSession ends a session that its member has not closed. If the release fails, the locks expire.
func (c *conn) abandonShareSession(s *shareSession) {
	c.s.port.ShareAcknowledge(c.closeShareSession(s, nil), func(broker.ShareAcknowledged) {})
}

// endShareSessions runs when the connection ends. A node that shuts down leaves the records to the next leader, which unlike a
// release uses up no record's last delivery.
func (c *conn) endShareSessions() {
	for _, s := range c.shareSessions {
		if c.ended() == CauseDrain {
			c.closeShareSession(s, nil)
		} else {
			c.abandonShareSession(s)
		}
	}
}
