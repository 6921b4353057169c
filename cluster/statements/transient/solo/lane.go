package solo

import (
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// lane is a partition of a repartition topic, in memory. Records are removed when they are read.
type lane struct {
	input
	batches [][]byte
	bytes   int64
}

// write appends a batch to a lane, and takes ownership of it.
func (r *run) write(l *lane, b record.Batch) {
	b.SetBaseOffset(l.End)
	l.batches, l.End, l.bytes = append(l.batches, b), b.LastOffset()+1, l.bytes+int64(len(b))
	r.laneBytes += int64(len(b))
}

// read returns all batches of a lane. Their bytes count until the task releases them.
func (r *run) read(l *lane) task.Fetched {
	bytes := l.bytes
	a := task.Fetched{Topic: l.Topic, Batches: l.batches, End: l.End, Stable: l.End, Release: func() { r.laneBytes -= bytes }}
	l.batches, l.bytes, l.asked = nil, 0, false
	return a
}
