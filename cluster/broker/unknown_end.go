package broker

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// A read-only partition that had 42 records, and has lost those from 28 on, does not know where it ended. A reader at 42 that is told
// "28" would go back and repeat records. So whatever a reader checks its position with fails, retriably, until the recovery: EpochEnds,
// a Fence that only looks, a Fetch after the end (see beyondLeader), and OffsetAnswer.Certain. ListOffsets itself says how far the log
// can be read, so that an operator can still list, copy and delete the topic.

func errEndUnknown(topic string, p record.Partition) error {
	return fault.New(fault.OffsetNotAvailable, "%s/%d has lost its end and takes no writes, so a reader waits for its repair", topic, p).
		WithHint("millstream cluster health names the remedy")
}

// Certain returns the response to q, or fault.OffsetNotAvailable if the partition may once have had a later end.
func (a OffsetAnswer) Certain(q OffsetQuery) OffsetAnswer {
	if !a.EndUnknown {
		return a
	}
	return OffsetAnswer{Offset: -1, TimestampMs: -1, Epoch: record.NoEpoch, Err: errEndUnknown(q.Topic, q.Partition)}
}
