package kafka

// OffsetCommit, versions 2 to 10.
//
// v2 to v4 how long the positions are kept once the group has no members, -1 for the member's retention · v5
// without it · v6 leader epochs · v7 static members · v8 flexible · v9 the generation may be a member epoch
// (KIP-848) · v10 topic IDs. A generation of -1 is a commit of somebody who manages
// partitions alone, maybe with a name; it is taken while the group has no members.

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

const offsetCommitTopicIDs int16 = 10

// mostRetentionMs is for ever, and still fits when the time is added.
const mostRetentionMs = 1 << 53

// groupTimeoutMs bounds requests of groups that name no time.
const groupTimeoutMs = 15_000

func (c *conn) offsetCommit(k *call, body []byte) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	m := broker.CommitGroup{
		Who: k.who, Group: req.Group, Generation: req.Generation, Deadline: c.after(groupTimeoutMs),
		Member: identityOf(req.MemberID, req.InstanceID),
	}
	if keepMs := req.RetentionTimeMillis; keepMs != -1 { // which is what later versions say, too
		m.ExpiresMs = c.s.o.Now().UnixMilli() + min(max(keepMs, 0), mostRetentionMs)
	}
	r := kmsg.NewPtrOffsetCommitResponse()
	r.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	var codes []*int16
	for i, t := range req.Topics {
		rt := &r.Topics[i]
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		rt.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		name, err := k.offsetTopic(offsetCommitTopicIDs, t.Topic, t.TopicID)
		if err != nil { // clients retry an unknown ID, so a denied group comes first
			err = cmp.Or(k.may(access.Read, access.Group, req.Group), err)
		}
		for j, p := range t.Partitions {
			rp := &rt.Partitions[j]
			rp.Partition, rp.ErrorCode = p.Partition, k.code(err)
			if err != nil {
				continue
			}
			codes = append(codes, &rp.ErrorCode)
			m.Offsets = append(m.Offsets, broker.CommitOffset{
				Topic: name, Partition: record.Partition(p.Partition), Offset: record.Offset(p.Offset),
				LeaderEpoch: record.Epoch(p.LeaderEpoch), Metadata: orEmpty(p.Metadata),
			})
		}
	}
	k.answer = func(o *output) { o.message(r) }
	k.commitOffsets(m, codes)
	return nil
}

// commitOffsets commits m.Offsets, and stores the error code of each in codes.
func (k *call) commitOffsets(m broker.CommitGroup, codes []*int16) {
	if len(codes) == 0 {
		return
	}
	k.owe()
	k.conn.s.port.CommitGroup(m, func(errs []error) {
		for i, code := range codes {
			*code = k.code(errs[i])
		}
		k.done()
	})
}

// offsetTopic returns the name of a topic that requests give by ID from version byID on. Groups store offsets by topic name.
func (k *call) offsetTopic(byID int16, name string, id record.TopicID) (string, error) {
	if k.version < byID {
		return name, nil
	}
	if id.IsZero() { // the broker would read this as a topic without a name
		return "", broker.UnknownID(id)
	}
	topic, err := k.conn.s.port.Topic(k.who, broker.TopicRef{ID: id})
	return topic.Name, err
}

// identityOf is a member as a request names it.
func identityOf(id string, instance *string) group.Identity {
	return group.Identity{ID: id, Instance: orEmpty(instance)}
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// orNull is s, or null where it is empty.
func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
