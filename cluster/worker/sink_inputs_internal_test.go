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

// Goal: a new topic takes the room of deleted ones, unless an Iceberg sink still has to warn of them.
func TestNewInputReplacesDeletedOnes(t *testing.T) {
	added := &placement.Topic{Name: "new"}
	metadata := &placement.Table{
		Topics: map[string]*placement.Topic{added.Name: added}, ByID: map[record.TopicID]*placement.Topic{added.ID: added},
	}
	for _, c := range []struct {
		plugin, dismissed string
		keeps             bool
	}{{iceberg.SinkName, "", true}, {iceberg.SinkName, deletedInputsID, false}, {"file-sink", "", false}} {
		d := &defined{}
		d.Plugin, d.Config, d.Inputs = c.plugin, map[string]string{iceberg.KeyDismissed: c.dismissed}, map[string]input{}
		for d.inputRoom() > 0 {
			d.Inputs[fmt.Sprint("old", len(d.Inputs))] = input{Digest: 1}
		}
		subscribed := append([]string{added.Name}, slices.Sorted(maps.Keys(d.Inputs))...)
		next := d.withInputs(metadata, subscribed, []*placement.Topic{added}, time.Time{})
		want := map[string]input{added.Name: {Digest: topicDigest(added)}}
		if c.keeps {
			want = d.Inputs
		}
		if !maps.Equal(next.Inputs, want) {
			t.Errorf("%+v has %v", c, next.Inputs)
		}
	}
}
