package meta

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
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
