package grpc

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// fixedPort has one response to all fetches.
type fixedPort struct {
	*heldPort
	partitions []broker.FetchedPartition
}

func (p fixedPort) Fetch(_ broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	done(broker.Fetched{Partitions: p.partitions, Release: func() {}})
	return func() {}
}

// Goal: a partition whose leader moves neither fails nor advances in a Read that has records of another. Method: such a response; another
// error, and a response without records, are the controls.
func TestReadBesideMovingLeader(t *testing.T) {
	records := [][]byte{batchOf(t, []byte("v"))}
	for _, c := range []struct {
		beside [][]byte
		err    error
		fails  bool
	}{
		{records, fault.NotLeader, false}, {records, fault.LeaderNotAvailable, false}, {records, fault.Unreachable, false},
		{records, fault.OffsetOutOfRange, true}, {nil, fault.NotLeader, true},
	} {
		inBubble(t, func(*testing.T) broker.Port {
			return fixedPort{newHeldPort(), []broker.FetchedPartition{{Batches: c.beside}, {Err: c.err, HighWatermark: 9}}}
		}, func(b *bubble) {
			request := &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: "t"}, {Topic: "t", Partition: 1, Offset: 5}}}
			r, err := b.healthy().Read(b.Context(), request)
			b.check(err)
			if p := r.Partitions[1]; (p.Error != nil) != c.fails || p.Data.NextOffset != 5 || len(r.Partitions[0].Data.Records) != len(c.beside) {
				b.Errorf("%v: %v", c.err, r)
			}
		})
	}
}
