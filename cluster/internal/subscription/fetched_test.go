package subscription

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
)

// Goal: a member skips an empty range only if its records are not on their way from the object store. Method: convert both responses.
func TestPendingPartitionIsNoGap(t *testing.T) {
	f := fetched{answer: broker.Fetched{Partitions: []broker.FetchedPartition{{HighWatermark: 9}, {HighWatermark: 9, Pending: true}}}}
	if f.input(); f.parts[0].Readable != 9 || f.parts[1].Readable > 0 {
		t.Fatalf("%+v", f.parts)
	}
}
