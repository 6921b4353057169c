//go:build node || integration

package cluster

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the more partitions a node has, the less of each a start reads again. Method: the same records to one of 2 partitions and
// to one of 200; then what the store would give to a start.
func TestManyPartitionsReplayLess(t *testing.T) {
	const records = 6
	for partitions, most := range map[int]uint64{2: records, 200: records / 2} {
		m, _, end := portsOn(t)
		if _, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "t", Partitions: partitions}); err != nil {
			t.Fatal(err)
		}
		for range records {
			r := client.Record{Topic: "t", Key: []byte("k"), Value: make([]byte, 500<<10)}
			if _, err := m.Client().Produce(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
		var replayed uint64
		for p := range record.Partition(partitions) {
			at := m.directory.Residents().At(record.TopicPartition{Topic: m.table.Load().Topics["t"].ID, Partition: p})
			tail, rows, err := m.storage.Log.Load(at.ID())
			if err != nil {
				t.Fatal(err)
			}
			_, next := partition.ProducersOf(tail, rows)
			replayed = max(replayed, tail.Last+1-next)
		}
		if few := partitions == 2; few && replayed < most || !few && replayed > most {
			t.Errorf("%d partitions: a start reads %d entries of one, and %d were written", partitions, replayed, records)
		}
		end()
	}
}
