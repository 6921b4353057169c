package stored

import (
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: recorded losses stay readable, and wait for the end of a held upgrade. Method: a sample with every key, written and read.
func TestStoredLosses(t *testing.T) {
	sample, id := fileLines(t, "testdata/losses-1.json")[0], record.TopicID{1}
	losses := []meta.Loss{{
		Topic: id, Partition: 2, Ranges: []meta.LostRange{{From: 10, To: 20}, {From: 50, To: meta.OpenEnd}}, Cause: meta.LostByTopicRecover,
		TimeMs: 7, Detail: "d", Term: 1001, Dropped: []record.ReplicaID{4}, In: "i", Number: 1, Name: "t", Merged: true, Acknowledged: true,
	}}
	table := &placement.Table{ByID: map[record.TopicID]*placement.Topic{id: {Name: "t"}}}
	stored := []definition.Definition{{Kind: "loss", Name: id.String(), Body: []byte(sample)}, {Kind: "loss", Name: "last", Body: []byte("1")}}
	if got := meta.AddLosses(table, losses); !reflect.DeepEqual(got, []definition.Change{{Definition: stored[0]}, {Definition: stored[1]}}) {
		t.Errorf("this build stores %+v", got)
	}
	table.Definitions = map[string][]definition.Definition{"loss": stored}
	if got := meta.Losses(table); !reflect.DeepEqual(got, losses) {
		t.Errorf("this build reads %+v", got)
	}
	if len(ungated(t, []string{"losses"}, map[string]func(*placement.Table) error{"losses": meta.KnowLosses})) > 0 {
		t.Error("a hold does not keep them back")
	}
}
