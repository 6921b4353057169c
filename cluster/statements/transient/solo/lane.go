package solo

import (
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// lane is a partition of a repartition topic, in memory. It forgets what it gives out.
type lane struct {
	input
	batches [][]byte
	bytes   int64
}

// write takes a batch over for a lane.
func (r *run) write(l *lane, b record.Batch) {
	b.SetBaseOffset(l.End)
	l.batches, l.End, l.bytes = append(l.batches, b), b.LastOffset()+1, l.bytes+int64(len(b))
	r.laneBytes += int64(len(b))
}

// read gives out all that a lane has. The bytes count until the task has released them.
func (r *run) read(l *lane) task.Fetched {
	bytes := l.bytes
	a := task.Fetched{Topic: l.Topic, Batches: l.batches, End: l.End, Stable: l.End, Release: func() { r.laneBytes -= bytes }}
	l.batches, l.bytes, l.asked = nil, 0, false
	return a
}
