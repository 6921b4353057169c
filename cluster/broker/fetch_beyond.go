package broker

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// confirmTime is how long a fetch waits for the followers to confirm their leader: about the duration of an election.
const confirmTime = time.Second

// beyondLeader reports whether an offset is past the log end of a leader that may have been replaced without knowing it. The
// consumer may have the offset from the new leader, and would reset its offset on OFFSET_OUT_OF_RANGE.
func beyondLeader(v *segment.View, from record.Offset) bool {
	return v.Leader && from > v.LogEnd && (len(v.Voters) > 1 || !v.VotersSettled)
}

// confirmLeaders has the followers of some partitions confirm that this node still leads, and then makes the next attempt.
func (r *read) confirmLeaders(doubted []int, replicas []Replica) {
	if r.confirmed == nil {
		r.confirmed = map[int]error{}
	}
	errs, deadline := make([]error, len(doubted)), r.b.c.Now().Add(confirmTime)
	var left atomic.Int64
	left.Store(int64(len(doubted)))
	for n, i := range doubted {
		replicas[i].Ref.Ask(deadline, partition.Query{Question: partition.Leads{}, Deadline: deadline}, func(answer any, err error) {
			_, errs[n] = replyOf(answer, err)
			if left.Add(-1) > 0 {
				return
			}
			for n, i := range doubted {
				r.confirmed[i] = unconfirmed(&r.f.Partitions[i], errs[n])
			}
			r.attempt()
		})
	}
}

// unconfirmed returns the fetch error for a leader that could not be confirmed; nil stays nil.
func unconfirmed(p *FetchPartition, why error) error {
	if why == nil {
		return nil
	}
	return fault.New(fault.NotLeader, "this node has no records of partition %d from offset %d on, and may no longer lead it: %v",
		p.Partition, p.From, why).WithHint("refresh the metadata and ask the leader")
}
