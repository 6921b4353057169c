package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var _ host.Epochs = (*Port)(nil)

// EpochEnd implements host.Epochs. A broker that refuses OffsetForLeaderEpoch for good counts as one without that epoch.
func (p *Port) EpochEnd(_ caller.Who, part host.Partition, epoch record.Epoch, deadline time.Time, done func(record.Offset, error)) {
	// For its current epoch a leader responds with the log end, so this first asks whether it has reached the next one.
	p.offsetForEpoch(part, epoch+1, deadline, func(end record.Offset, err error) {
		if err != nil || end < 0 {
			done(-1, err)
			return
		}
		p.offsetForEpoch(part, epoch, deadline, done)
	})
}

func (p *Port) offsetForEpoch(part host.Partition, epoch record.Epoch, deadline time.Time, done func(record.Offset, error)) {
	p.start(deadline, func(ctx context.Context) {
		end := record.Offset(-1)
		err := p.withLeader(ctx, part, func(broker int32) error {
			req := kmsg.NewPtrOffsetForLeaderEpochRequest()
			req.ReplicaID, req.Topics = -1, []kmsg.OffsetForLeaderEpochRequestTopic{{
				Topic: part.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{
					Partition: int32(part.Number), CurrentLeaderEpoch: -1, LeaderEpoch: int32(epoch),
				}},
			}}
			resp, err := ask[*kmsg.OffsetForLeaderEpochResponse](ctx, p, broker, req)
			if err != nil {
				return err
			}
			if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
				return missingInResponse("partition " + nameOf(part))
			}
			a := resp.Topics[0].Partitions[0]
			end = record.Offset(a.EndOffset)
			return brokerError(a.ErrorCode, nil, "find the end of leader epoch %d of %s", epoch, nameOf(part))
		})
		if err != nil && !fault.CodeOf(err).Retryable() {
			end, err = -1, nil
		}
		done(end, err)
	})
}
