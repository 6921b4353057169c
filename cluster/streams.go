package cluster

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Stream implements broker.Directory.
func (d *directory) Stream(tp record.TopicPartition) (actors.Ref, error) {
	return actors.Ref{}, fault.New(fault.UnsupportedVersion, "this member has no actor for the stream of partition %s", tp)
}
