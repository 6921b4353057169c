package worker

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a new topic takes the room of deleted ones, but does not end an Iceberg sink's warning about them.
func TestNewInputReplacesDeletedOnes(t *testing.T) {
	added := &placement.Topic{Name: "new"}
	metadata := &placement.Table{
		Topics: map[string]*placement.Topic{added.Name: added}, ByID: map[record.TopicID]*placement.Topic{added.ID: added},
	}
	for plugin, want := range map[string]int{iceberg.SinkName: 1, "file-sink": 0} {
		d := &defined{}
		d.Plugin, d.Inputs = plugin, map[string]input{}
		for d.inputRoom() > 0 {
			d.Inputs[fmt.Sprint("old", len(d.Inputs))] = input{Digest: 1}
		}
		subscribed := append([]string{added.Name}, slices.Sorted(maps.Keys(d.Inputs))...)
		next := d.withInputs(metadata, subscribed, []*placement.Topic{added}, time.Time{})
		if deleted := next.deletedInputs(metadata); len(deleted) != want || len(next.Inputs) != want+1 {
			t.Errorf("%s has %v", plugin, next.Inputs)
		}
	}
}
