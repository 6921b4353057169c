package local

import (
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var _ host.Epochs = (*Port)(nil)

// EpochEnd implements host.Epochs. It fetches at the log end and is told where it diverges (KIP-595), because that reaches the leader
// on any node.
func (p *Port) EpochEnd(who caller.Who, part host.Partition, epoch record.Epoch, deadline time.Time, done func(record.Offset, error)) {
	latest := broker.OffsetQuery{Topic: part.Topic, Partition: part.Number, Epoch: record.NoEpoch, TimestampMs: broker.TimestampLatest}
	p.Cluster.ListOffsets(who, []broker.OffsetQuery{latest}, deadline, func(ends []broker.OffsetAnswer) {
		if ends[0].Err != nil || ends[0].Epoch <= epoch {
			done(-1, ends[0].Err)
			return
		}
		end := ends[0].Offset
		at := broker.FetchPartition{Topic: part.Topic, Partition: part.Number, From: end, MaxBytes: 1, Epoch: record.NoEpoch, LastEpoch: epoch}
		p.Cluster.Fetch(broker.Fetch{Who: who, Partitions: []broker.FetchPartition{at}, MaxBytes: 1}, func(a broker.Fetched) {
			got := a.Partitions[0]
			if got.Diverging != nil {
				end = got.Diverging.End
			}
			a.Release()
			done(end, got.Err)
		})
	})
}

// TopicID returns the id of a topic, or zero if there is none. It does not block.
func (p *Port) TopicID(name string) (id record.TopicID) {
	if t := p.Broker.Table().Topics[name]; t != nil {
		id = t.ID
	}
	return id
}

// ClusterID does not block.
func (p *Port) ClusterID() string { return p.Broker.Table().ClusterID }

// CheckWritable fails for a damaged partition that is served read-only. That refuses a fence as a write, while any other partition
// refuses this one for naming no producer.
func (p *Port) CheckWritable(who caller.Who, part host.Partition, deadline time.Time, done func(error)) {
	p.Fence(who, host.Fence{Partition: part, Producer: record.NoProducer}, deadline, func(a host.Fenced) {
		if fault.CodeOf(a.Err) == fault.InvalidRequest {
			a.Err = nil
		}
		done(a.Err)
	})
}
