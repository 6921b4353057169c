package partition

import "github.com/millstream-io/millstream/proto/record"

// Observer receives the events of a replica, for metrics. Any of its functions may be nil. They run inside Step and must not
// block.
type Observer struct {
	// LeaderChanged reports the leader from epoch on; leader is 0 while there is none.
	LeaderChanged func(epoch record.Epoch, leader record.ReplicaID, self bool)
	// Proposed reports an entry with its number of batches and payload bytes.
	Proposed func(batches, bytes int)
	// Waiting reports how many payload bytes wait because too much is uncommitted.
	Waiting func(bytes int)
	// Compacted reports a compaction pass: the bytes of frames before and after, and the number of applied entries after the
	// clean part.
	Compacted func(before, after int64, behind uint64)
	// Dropped reports that an input was ignored, and why: a constant phrase.
	Dropped func(why string)
}

func (o *Observer) leaderChanged(epoch record.Epoch, leader record.ReplicaID, self bool) {
	if o.LeaderChanged != nil {
		o.LeaderChanged(epoch, leader, self)
	}
}

func (o *Observer) proposed(batches, bytes int) {
	if o.Proposed != nil {
		o.Proposed(batches, bytes)
	}
}

func (o *Observer) waiting(bytes int) {
	if o.Waiting != nil {
		o.Waiting(bytes)
	}
}

func (o *Observer) compacted(before, after int64, behind uint64) {
	if o.Compacted != nil {
		o.Compacted(before, after, behind)
	}
}

func (o *Observer) dropped(why string) {
	if o.Dropped != nil {
		o.Dropped(why)
	}
}
