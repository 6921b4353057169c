package broker

import (
	"sort"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// EpochEnds implements Port from the views in memory.
func (b *Broker) EpochEnds(_ Who, q []EpochQuery) []EpochAnswer {
	out := make([]EpochAnswer, len(q))
	for i, query := range q {
		out[i].End = EpochEnd{Epoch: record.NoEpoch, End: -1}
		v, _, err := b.view(query.Topic, record.TopicID{}, query.Partition, query.Current)
		if err == nil && !v.Leader {
			err = fault.New(fault.NotLeader, "this node does not lead %s/%d, so it may lack records of the last epoch that consumers have seen",
				query.Topic, query.Partition).WithHint("refresh the metadata and ask the leader")
		}
		if err == nil && v.EndUnknown {
			err = errEndUnknown(query.Topic, query.Partition)
		}
		if err != nil {
			out[i].Err = err
			continue
		}
		out[i].End.Epoch, out[i].End.End = v.EndOffsetFor(query.Epoch)
	}
	return out
}

// epochAt is the leader epoch in which the record at an offset was written. A reader that believes in a newer
// one does not notice when the log is cut below its position.
func epochAt(v *segment.View, o record.Offset) record.Epoch {
	n := sort.Search(len(v.Epochs), func(i int) bool { return v.Epochs[i].Start > o })
	if n == 0 {
		return record.NoEpoch
	}
	return v.Epochs[n-1].Epoch
}
