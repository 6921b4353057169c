package meta

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// Goal: builds without transactions refuse metadata that has their topic, in the log and in a snapshot, and the topic is not made
// while such a build is a node. Method: the versions of command and snapshot, with the topic of offsets as the control; a node
// alone, three of this build, and one of the three with the build before.
func TestTransactionsNeedTheirBuild(t *testing.T) {
	plan := func(table *placement.Table, name string) Command {
		planned, err := policy.CreateTopic(table, NewTopic{Name: name, Internal: true, Wanted: placement.Wanted{Partitions: 1, Replicas: -1}})
		if err != nil {
			t.Fatal(err)
		}
		return planned.Command
	}
	begin := []state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", ""))}
	alone, _ := replay(begin)
	for name, refused := range map[string]bool{config.TransactionsTopic: true, config.OffsetsTopic: false} {
		c := plan(alone.Table(), name)
		made, _ := replay([]state.Entry{begin[0], begin[1], entry(3, c)})
		var s diskv1.MetadataSnapshot
		if err := proto.Unmarshal(made.Snapshot(), &s); err != nil || Readable(alone.Table(), c) != nil {
			t.Fatal(err, Readable(alone.Table(), c))
		}
		if c.stored.Version > versionOfHosts != refused || s.Version > snapshotOfHosts != refused {
			t.Errorf("%s: command of version %d, snapshot of version %d", name, c.stored.Version, s.Version)
		}
	}

	table := newCluster(t, 3).m.Table()
	c := plan(table, config.TransactionsTopic)
	if err := Readable(table, c); err != nil || KnowTransactions(table) != nil {
		t.Errorf("all of this build: %v", err)
	}
	table.Members[2].Newest = versionOfHosts
	for _, err := range []error{Readable(table, c), KnowTransactions(table)} {
		if fault.CodeOf(err) != fault.UnsupportedVersion || !strings.Contains(err.Error(), "node 2") {
			t.Errorf("one of the build before: %v", err)
		}
	}
}
