package meta

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a directory gets ids once, and they are nobody else's. Method: two join, one of them again, also after a snapshot.
func TestJoin(t *testing.T) {
	c := newCluster(t, 1)
	c.join(7)
	c.join(8)
	joined := c.m.Table()
	want := placement.Member{ID: 2, Link: "new:7", Metadata: 2, Newest: Newest, Directory: 7, Away: true}
	if two, ok := joined.ByDirectory(7); !ok || *two != want || joined.Members[3].Metadata != 3 {
		t.Fatalf("%+v, %+v", two, joined.Members[3])
	}
	again := New()
	must(again.Restore(c.m.Snapshot()) == nil, "restore")
	c.m = again
	late, err := policy.JoinMember(newCluster(t, 1).m.Table(), 8, "elsewhere:1", Newest) // decided before it had joined
	must(err == nil, "join: %v", err)
	c.apply(late)
	if c.join(7); !reflect.DeepEqual(c.m.Table(), joined) {
		t.Errorf("joining again made\n%+v of\n%+v", c.m.Table(), joined)
	}
	alone, _ := replay(nil)
	for name, j := range map[string]struct {
		table     *placement.Table
		directory uint64
		link      string
		newest    uint32
		code      fault.Code
	}{
		"no directory":        {joined, 0, "a:1", Newest, fault.InvalidRequest},
		"no link":             {joined, 9, "", Newest, fault.InvalidRequest},
		"another's link":      {joined, 9, "host:1", Newest, fault.InvalidRequest},
		"old build":           {joined, 9, "a:1", 4, fault.UnsupportedVersion},
		"nobody is reachable": {alone.Table(), 9, "a:1", Newest, fault.InvalidRequest},
		"no node yet":         {&placement.Table{}, 9, "a:1", Newest, fault.InvalidRequest},
	} {
		if _, err := policy.JoinMember(j.table, j.directory, j.link, j.newest); fault.CodeOf(err) != j.code {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Goal: a copy of a data directory is rejected, and told what to do; every newer start is taken. Method: registrations of a node
// that has begun five times, decided and applied.
func TestOlderCopiesAreRefused(t *testing.T) {
	c := newCluster(t, 2)
	is := *c.m.Table().Members[2]
	is.Start, is.Life = 5, 50
	c.apply(registerReachable(is))
	for name, r := range map[string]struct {
		change func(*placement.Member)
		code   fault.Code
	}{
		"the same again":       {func(*placement.Member) {}, fault.None},
		"another door":         {func(m *placement.Member) { m.Address = "b:1" }, fault.None},
		"older copy":           {func(m *placement.Member) { m.Start, m.Life = 4, 40 }, fault.FencedInstanceID},
		"second copy":          {func(m *placement.Member) { m.Life = 51 }, fault.FencedInstanceID},
		"another directory":    {func(m *placement.Member) { m.Start, m.Metadata = 9, 1 }, fault.FencedInstanceID},
		"never joined":         {func(m *placement.Member) { m.ID = 9 }, fault.FencedInstanceID},
		"not reachable":        {func(m *placement.Member) { *m = placement.Member{ID: 2} }, fault.InvalidRequest},
		"somebody else's log":  {func(m *placement.Member) { m.ID, m.Start, m.Metadata = 1, 9, 2 }, fault.FencedInstanceID},
		"next start, new life": {func(m *placement.Member) { m.Start, m.Life = 6, 60 }, fault.None},
	} {
		restored := New()
		must(restored.Restore(c.m.Snapshot()) == nil, "restore")
		m := is
		r.change(&m)
		command := registerMember(m.ID, "", "")
		if m.Link != "" {
			command = registerReachable(m)
		}
		err := restored.Apply(entry(99, command))
		if fault.CodeOf(err) != r.code || r.code == fault.FencedInstanceID && !strings.Contains(err.Error(), "empty data directory") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, l := range []struct {
		start, life uint64
		code        fault.Code
	}{{5, 50, fault.None}, {5, 51, fault.FencedInstanceID}, {4, 50, fault.FencedInstanceID}, {6, 60, fault.InvalidRequest}} {
		if err := CheckLife(c.m.Table(), 2, l.start, l.life); fault.CodeOf(err) != l.code {
			t.Errorf("%+v: %v", l, err)
		}
	}
}

// Goal: nobody writes what a node cannot read, and who is told so hears which node and what to do. Method: nodes of several
// builds; one that registers with another build.
func TestReadable(t *testing.T) {
	c := newCluster(t, 3)
	mark := policy.MarkMember(2, true, 0)
	newer := policy.MarkMember(2, true, 0)
	newer.stored.Version = Newest + 1
	alone, _ := replay([]state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", ""))})
	first := registerReachable(placement.Member{ID: 1, Link: "a:1", Metadata: 1, Start: 1, Newest: Newest})
	for name, r := range map[string]struct {
		table   *placement.Table
		command Command
		says    string
	}{
		"known by all":              {c.m.Table(), mark, ""},
		"known by nobody":           {c.m.Table(), newer, fmt.Sprint("node 1 reads up to ", Newest)},
		"a build that says nothing": {alone.Table(), mark, "node 1 reads up to 4"},
		"what it wrote itself":      {alone.Table(), placeTasks("a", map[string]record.MemberID{"0_0": 1}), ""},
		"it has a new build now":    {alone.Table(), first, ""},
	} {
		err := Readable(r.table, r.command)
		if (err == nil) != (r.says == "") || err != nil && !strings.Contains(err.Error(), r.says) {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil && fault.CodeOf(err) != fault.UnsupportedVersion {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// storedSeveral is what format version 5 added: one command of each kind, after a cluster that has its id.
var storedSeveral = []string{
	"08051a1c08011203683a311a01722203683a322a03683a333001380240034805",
	"08055a09084d1203693a321805",
	"0805220a0a017422030a01012801",
	"08056a1a0a107eca7ef2126809aa71a3ffe5f69ab6711204120202011801",
	"080572160a107eca7ef2126809aa71a3ffe5f69ab6711a020403",
	"080562020802",
	"08056a1b0a107eca7ef2126809aa71a3ffe5f69ab6711207120202011a0103",
}

const storedSeveralSnapshot = "080410091a01632006280130013a1c08011203683a311a01722203683a322a03683a3330013802400348053a0d08" +
	"022203693a3230024805584d422f0a017412107eca7ef2126809aa71a3ffe5f69ab6712a180a0608041002180112060804100218011206080510011801"

// Goal: what format version 5 added is read for ever, and a single node writes none of it. Method: its bytes, kept here.
func TestStoredSeveral(t *testing.T) {
	c := newCluster(t, 1)
	id := record.TopicID{}
	commands := []func() Command{
		func() Command {
			return registerReachable(placement.Member{
				ID: 1, Address: "h:1", Rack: "r", Link: "h:2", GRPC: "h:3", Metadata: 1, Start: 2, Life: 3, Newest: 5,
			})
		},
		func() Command { c, _ := policy.JoinMember(c.m.Table(), 77, "i:2", 5); return c },
		func() Command { return followsDefault(createTopic("t", false, nil, [][]record.MemberID{{1}})) },
		func() Command {
			id = c.m.Table().Topics["t"].ID
			return policy.MoveReplicas(c.m.Table().Topics["t"], []placement.Move{{Members: []record.MemberID{2, 1}}}, true)
		},
		func() Command {
			return policy.ReplicasMoved(record.TopicPartition{Topic: id}, []record.ReplicaID{4, 3})
		},
		func() Command { return policy.MarkMember(2, false, 0) },
		func() Command {
			return policy.MoveReplicas(c.m.Table().Topics["t"],
				[]placement.Move{{Members: []record.MemberID{2, 1}, Lost: []record.ReplicaID{3}}}, false)
		},
	}
	for i, next := range commands {
		command := next()
		if got := hex.EncodeToString(command.Frame()[state.FrameRoom:]); got != storedSeveral[i] {
			t.Errorf("command %d is written as %q", i, got)
		}
		c.apply(command)
	}
	snapshot := c.m.Snapshot()
	if got := hex.EncodeToString(snapshot); got != storedSeveralSnapshot {
		t.Errorf("the snapshot is written as %q", got)
	}
	s, restored := new(diskv1.MetadataSnapshot), New()
	if err := proto.Unmarshal(snapshot, s); err != nil || s.Version != 4 {
		t.Errorf("snapshot version %d, %v", s.Version, err)
	}
	if err := restored.Restore(snapshot); err != nil || !bytes.Equal(restored.Snapshot(), snapshot) ||
		!reflect.DeepEqual(restored.Table(), c.m.Table()) {
		t.Errorf("restored with %v as %+v", err, restored.Table())
	}
}

// Goal: a node whom nobody can join writes byte for byte what it wrote before others could. Method: the stored log of version 1
// decided anew, and stored snapshots that were read.
func TestSingleMemberWritesAsBefore(t *testing.T) {
	m := New()
	topic := func() *placement.Topic { return m.Table().Topics["t"] }
	offsets := map[string]string{"k": "v"}
	for i, next := range []func() (Command, error){
		func() (Command, error) { return initCluster("c", 1), nil },
		func() (Command, error) {
			return policy.RegisterMember(m.Table(), placement.Member{ID: 1, Address: "h:1", Rack: "r"})
		},
		func() (Command, error) { return createTopic("t", true, offsets, [][]record.MemberID{{1}}), nil },
		func() (Command, error) { return createPartitions(topic().ID, 1, [][]record.MemberID{{1}}), nil },
		func() (Command, error) { c, _ := policy.AllocateProducers(m.Table()); return c, nil },
	} {
		command, err := next()
		if got := hex.EncodeToString(command.Frame()[state.FrameRoom:]); err != nil || got != storedLog[i] {
			t.Errorf("command %d is %s, %v", i, got, err)
		}
		must(m.Apply(entry(uint64(i+1), command)) == nil, "apply")
	}
	made, err := policy.CreateTopic(m.Table(), NewTopic{Name: "u", Wanted: placement.Wanted{Partitions: -1, Replicas: -1}})
	if err != nil || made.stored.Version != 1 {
		t.Errorf("a topic is made by version %d, %v", made.stored.Version, err)
	}
	for _, r := range []ReplicaChange{{Topic: "t", Replicas: 1}, {Topic: "t", Replicas: -1}} {
		if c, err := policy.AlterReplicas(m.Table(), r); err != nil || !c.IsZero() {
			t.Errorf("the replicas that it has are a change: %v", err)
		}
	}
	for _, stored := range []string{storedSnapshot, storedProducers} {
		b, err := hex.DecodeString(stored)
		restored := New()
		if err != nil || restored.Restore(b) != nil || !bytes.Equal(restored.Snapshot(), b) {
			t.Errorf("%s is written as %x", stored, restored.Snapshot())
		}
	}
}
