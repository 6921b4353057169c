package kafka

// ElectLeaders, versions 0 to 2 (KIP-183).
//
// v1 election type, preferred (0) or unclean (1) (KIP-460) · v2 flexible. A preferred election transfers a partition to its first
// replica, and the response waits until that replica leads. Null means all partitions, and the response then lists only those
// that needed an election. An unclean election is never held: a partition without a majority gets ELIGIBLE_LEADERS_NOT_AVAILABLE,
// with the command that recovers it.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const electionUnclean int8 = 1

// elected is the result for one partition.
type elected = kmsg.ElectLeadersResponseTopicPartition

func (c *conn) electLeaders(k *call, body []byte) error {
	req := kmsg.NewPtrElectLeadersRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrElectLeadersResponse()
	r.Topics = []kmsg.ElectLeadersResponseTopic{}
	denied := k.onCluster(access.Alter)
	r.ErrorCode = k.code(denied)
	k.answer = func(o *output) { o.message(r) }
	if req.Topics == nil && denied == nil {
		req.Topics = c.electable(k, req.ElectionType)
	}
	var asked []broker.PartitionName
	var answers []*elected
	for _, t := range req.Topics {
		rt := kmsg.NewElectLeadersResponseTopic()
		rt.Topic, rt.Partitions = t.Topic, make([]elected, len(t.Partitions))
		topic, err := k.topicUnless(denied, t.Topic)
		for i, p := range t.Partitions {
			rp := &rt.Partitions[i]
			rp.Partition, rp.ErrorCode = p, wireElectionNotNeeded
			switch err := partitionIn(topic, err, p); {
			case err != nil:
				rp.ErrorCode, rp.ErrorMessage = k.code(err), kafkaMessage(err)
			case !c.needsElection(k, topic, p, req.ElectionType):
			case req.ElectionType == electionUnclean:
				rp.ErrorCode, rp.ErrorMessage = wireEligibleNotAvailable, new("records may be lost by that: millstream topic recover does it")
			default:
				asked, answers = append(asked, broker.PartitionName{Topic: t.Topic, Partition: record.Partition(p)}), append(answers, rp)
			}
		}
		r.Topics = append(r.Topics, rt)
	}
	if len(asked) == 0 {
		return nil
	}
	k.owe()
	c.s.port.ElectLeaders(k.who, asked, c.after(req.TimeoutMillis), func(errs []error) {
		for i, err := range errs {
			answers[i].ErrorCode, answers[i].ErrorMessage = k.code(err), kafkaMessage(err)
			if fault.CodeOf(err) == fault.LeaderNotAvailable {
				answers[i].ErrorCode = wirePreferredNotAvailable
			}
		}
		k.done()
	})
	return nil
}

// needsElection reports whether a partition lacks a leader or, in a preferred election, its preferred one.
func (c *conn) needsElection(k *call, t broker.Topic, p int32, kind int8) bool {
	l := c.s.port.Leader(k.who, broker.TopicRef{ID: t.ID}, record.Partition(p))
	return !l.Known || l.Epoch == record.NoEpoch || kind != electionUnclean && l.Member != t.Partitions[p].Wished()[0].Member
}

// electable lists the partitions that need an election.
func (c *conn) electable(k *call, kind int8) (topics []kmsg.ElectLeadersRequestTopic) {
	for _, t := range c.s.port.Topics(k.who) {
		q := kmsg.ElectLeadersRequestTopic{Topic: t.Name}
		for p := range int32(len(t.Partitions)) {
			if c.needsElection(k, t, p, kind) {
				q.Partitions = append(q.Partitions, p)
			}
		}
		if len(q.Partitions) > 0 {
			topics = append(topics, q)
		}
	}
	return topics
}
