package meta

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: builds without streams refuse metadata that has their topic or one of their keys, in the log and in a snapshot, and read all
// other. Method: the versions of a creation, of the same keys as a change, and of the snapshot; a compacted topic is the control.
func TestStreamsNeedTheirBuild(t *testing.T) {
	begin := []state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", ""))}
	alone, _ := replay(begin)
	for _, c := range []struct {
		topic, key, value string
		refused           bool
	}{
		{"t", config.KeyCleanupPolicy, "compact", false},
		{"t", config.KeyStream, `{"subjects":["t.>"]}`, true},
		{"t", config.KeyKeepPerKey, "2", true},
		{config.QueuesTopic, config.KeyCleanupPolicy, "compact", true},
	} {
		internal := config.Reserved(c.topic)
		planned, err := policy.CreateTopic(alone.Table(), NewTopic{
			Name: c.topic, Internal: internal, Wanted: placement.Wanted{Partitions: 1, Replicas: -1}, Settings: map[string]*string{c.key: &c.value},
		})
		if err != nil || Readable(alone.Table(), planned.Command) != nil {
			t.Fatal(err, Readable(alone.Table(), planned.Command))
		}
		made, _ := replay([]state.Entry{begin[0], begin[1], entry(3, planned.Command)})
		var s diskv1.MetadataSnapshot
		if err := proto.Unmarshal(made.Snapshot(), &s); err != nil {
			t.Fatal(err)
		}
		change := alterTopic(made.Table().Topics[c.topic].ID, config.Change{Set: map[string]string{c.key: c.value}})
		if planned.stored.Version > versionOfTransactions != c.refused || s.Version > snapshotOfTransactions != c.refused ||
			!internal && change.stored.Version > versionOfTransactions != c.refused {
			t.Errorf("%+v: versions %d and %d, snapshot of version %d", c, planned.stored.Version, change.stored.Version, s.Version)
		}
	}
}

// Goal: no node leads a stream with subject delete markers whose build would write none, and other streams do not wait for an
// upgrade. Method: the versions of commands and snapshot, with markers and without.
func TestMarkersNeedTheirBuild(t *testing.T) {
	for value, want := range map[string][2]uint32{
		`{"subjects":["t"],"allow_rollup":true,"allow_ttl":true}`:                            {versionOfStreams, snapshotOfStreams},
		`{"subjects":["t"],"allow_rollup":true,"allow_ttl":true,"marker_ttl_ns":1000000000}`: {versionOfMarkers, snapshotOfMarkers},
	} {
		settings := map[string]string{config.KeyStream: value}
		create := createTopic("t", false, settings, [][]record.MemberID{{1}})
		made, _ := replay([]state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", "")), entry(3, create)})
		var s diskv1.MetadataSnapshot
		if err := proto.Unmarshal(made.Snapshot(), &s); err != nil {
			t.Fatal(err)
		}
		change := alterTopic(made.Table().Topics["t"].ID, config.Change{Set: settings})
		if create.stored.Version != want[0] || change.stored.Version != want[0] || s.Version != want[1] {
			t.Errorf("%s: versions %d and %d, snapshot of version %d", value, create.stored.Version, change.stored.Version, s.Version)
		}
		if err := New().Restore(made.Snapshot()); err != nil {
			t.Error(err)
		}
	}
}
