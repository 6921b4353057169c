package broker

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// confirmTime is how long a fetch waits for the followers of a leader to confirm it: about what an election takes.
const confirmTime = time.Second

// beyondLeader reports whether an offset lies behind the end of a leader that may have been replaced without knowing it. The reader may
// have it from the next leader, and would begin anew if it heard that it is out of range.
func beyondLeader(v *segment.View, from record.Offset) bool {
	return v.Leader && from > v.LogEnd && (len(v.Voters) > 1 || !v.VotersSettled)
}

// confirmLeaders has the followers of some partitions say that they are still led here, and then makes the next attempt.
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

// unconfirmed is what a reader hears of a leader that was not confirmed; nil stays nil.
func unconfirmed(p *FetchPartition, why error) error {
	if why == nil {
		return nil
	}
	return fault.New(fault.NotLeader, "this member has nothing of partition %d from offset %d on, and may not lead it any more: %v",
		p.Partition, p.From, why).WithHint("refresh the metadata and ask the leader")
}
