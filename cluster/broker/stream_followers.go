package broker

import (
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/stream"
)

// followers asks the local replica of a stream about its followers. There are none if it does not lead.
func (b *Broker) followers(at At, done func([]stream.Follower)) {
	t, r, err := b.route(at.Topic, at.TopicID, at.Partition)
	if err != nil || len(t.Partitions[at.Partition].All()) == 1 {
		done(nil)
		return
	}
	deadline := b.by(at.Deadline)
	Ask(r.Ref, deadline, partition.Query{Question: partition.Followers{}, Deadline: deadline}, func(a partition.Reply, _ error) {
		found, _ := a.Answer.([]partition.Follower)
		var all []stream.Follower
		for _, f := range found {
			for _, replica := range t.Partitions[at.Partition].All() {
				if replica.ID == f.Replica {
					all = append(all, stream.Follower{Node: replica.Member, InSync: f.InSync, Lag: f.Lag, Silent: f.Silent})
				}
			}
		}
		done(all)
	})
}
