package grpc

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// movingPort has records in one partition, and for some time no leader for another.
type movingPort struct {
	*heldPort
	records [][]byte
	until   time.Time
}

func (p movingPort) Fetch(_ broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	moving := broker.FetchedPartition{HighWatermark: 9}
	if time.Now().Before(p.until) {
		moving = broker.FetchedPartition{Err: fault.NotLeader}
	}
	done(broker.Fetched{Partitions: []broker.FetchedPartition{{Batches: p.records}, moving}, Release: func() {}})
	return func() {}
}

// Goal: a Read with records outlasts another partition's change of leader, reports an outage, and is delayed by that only once. Method:
// no leader for a second, and for an hour, in fake time.
func TestReadBesideMovingLeader(t *testing.T) {
	records := [][]byte{batchOf(t, []byte("v"))}
	request := &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: "t"}, {Topic: "t", Partition: 1, Offset: 5}}}
	for leaderless, fails := range map[time.Duration]bool{time.Second: false, time.Hour: true} {
		inBubble(t, func(*testing.T) broker.Port {
			return movingPort{newHeldPort(), records, time.Now().Add(leaderless)}
		}, func(b *bubble) {
			began, client := time.Now(), b.healthy()
			for range 3 {
				r, err := client.Read(b.Context(), request)
				b.check(err)
				if p := r.Partitions[1]; (p.Error != nil) != fails || !fails && p.Data.HighWatermark != 9 || len(r.Partitions[0].Data.Records) != 1 {
					b.Errorf("without a leader for %s: %v", leaderless, r)
				}
			}
			if took := time.Since(began); took > 2*leaderWait {
				b.Errorf("without a leader for %s, the reads took %s", leaderless, took)
			}
		})
	}
}
