package kafka

// ElectLeaders, versions 0 to 2.
//
// v1 preferred (0) or any (1) leader · v2 flexible. A partition elects its leader by itself as soon as it has lost one, so
// there is never anything to do: a partition that is named is ELECTION_NOT_NEEDED, and null, which asks for all, names
// those for which there was something.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
)

func (c *conn) electLeaders(k *call, body []byte) error {
	req := kmsg.NewPtrElectLeadersRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	k.answer = func(o *output) {
		r := kmsg.NewPtrElectLeadersResponse()
		r.Topics = []kmsg.ElectLeadersResponseTopic{}
		denied := k.onCluster(access.Alter)
		r.ErrorCode = k.code(denied)
		for _, t := range req.Topics {
			rt := kmsg.NewElectLeadersResponseTopic()
			rt.Topic = t.Topic
			topic, err := k.topicUnless(denied, t.Topic)
			for _, p := range t.Partitions {
				rp := kmsg.NewElectLeadersResponseTopicPartition()
				rp.Partition, rp.ErrorCode = p, wireElectionNotNeeded
				if err := partitionIn(topic, err, p); err != nil {
					rp.ErrorCode, rp.ErrorMessage = k.code(err), kafkaMessage(err)
				}
				rt.Partitions = append(rt.Partitions, rp)
			}
			r.Topics = append(r.Topics, rt)
		}
		o.message(r)
	}
	return nil
}
