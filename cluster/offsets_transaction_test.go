//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// mustRetry retries a request, and fails the test if it never succeeds.
func mustRetry(t *testing.T, ask func() error) {
	t.Helper()
	if err := retryRequest(ask); err != nil {
		t.Fatal(err)
	}
}

// asMember commits an offset in the transaction through the group's coordinator, and asTask without the coordinator.
func (x *transactor) asMember(name string, a group.Joined, offset record.Offset) error {
	return responseOf(x.t, func(deadline time.Time, done func([]error)) {
		x.at.cluster.CommitGroup(broker.CommitGroup{
			Group: name, Member: group.Identity{ID: a.Member}, Generation: a.Generation, Deadline: deadline,
			Offsets: []broker.CommitOffset{{Topic: "t", Offset: offset}}, Within: &broker.Within{Transactor: x.Transactor, Enlist: true},
		}, done)
	})[0]
}

func (x *transactor) asTask(name string, generation int32, offset record.Offset) error {
	return responseOf(x.t, func(deadline time.Time, done func(error)) {
		x.at.cluster.Commit(broker.Commit{
			Group: name, Generation: generation, Deadline: deadline,
			Offsets: []broker.CommitOffset{{Topic: "t", Offset: offset}}, Within: &broker.Within{Transactor: x.Transactor, Enlist: true},
		}, done)
	})
}

// put writes a record with a key to the first partition of a topic; without a value it is a tombstone.
func (x *transactor) put(topic, key, value string) {
	x.t.Helper()
	var b record.Builder
	r := record.Record{TimestampMs: time.Now().UnixMilli(), Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	if err := b.Append(&r); err != nil {
		x.t.Fatal(err)
	}
	mustRetry(x.t, func() error {
		frame, err := b.Build(broker.FrameRoom, record.CodecNone)
		if err != nil {
			return err
		}
		record.Batch(frame[broker.FrameRoom:]).StampTransactional(x.Producer, x.Epoch, x.next[0])
		return responseOf(x.t, func(deadline time.Time, done func(broker.Produced)) {
			x.at.cluster.Produce(broker.Produce{Topic: topic, Acks: -1, Frame: frame, Deadline: deadline, TransactionalID: x.ID, Enlist: true}, done)
		}).Err
	})
	x.next[0]++
}

// standsAt waits until a group's offset is stable, unless it is to be unstable, and checks it.
func standsAt(t *testing.T, m *Member, name string, want record.Offset, unstable bool) {
	t.Helper()
	mustRetry(t, func() error {
		a := responseOf(t, func(deadline time.Time, done func(broker.Committed)) {
			q := broker.CommittedQuery{Group: name, Partitions: []broker.CommitOffset{{Topic: "t"}}, Stable: true, Deadline: deadline}
			m.cluster.Committed(q, done)
		})
		switch {
		case a.Err != nil:
			return a.Err
		case a.Offsets[0].Unstable && !unstable:
			return fault.New(fault.UnstableOffsetCommit, "the marker is not there yet")
		case a.Offsets[0].Unstable != unstable || a.Offsets[0].Offset != want:
			return fmt.Errorf("group %s: %+v, want %d, unstable %t", name, a.Offsets[0], want, unstable)
		}
		return nil
	})
}

// Goal: offsets in a transaction count with its commit and not with its abort, through whichever node they come. Method: three
// nodes; at each a transaction of either end, with offsets of a group with no group members and of a task, watched from the next.
func TestPositionsInTransactions(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		w.spread(ctx, "t", []record.MemberID{1, 2, 3})
		at := record.Offset(-1)
		for n := 1; n <= 3; n++ {
			p, other := newTransactor(t, w.member(n), "x", time.Minute, true), w.member(n%3+1)
			for _, commit := range []bool{true, false} {
				mustRetry(t, func() error { return p.asMember("g", group.Joined{Generation: -1}, at+10) })
				mustRetry(t, func() error { return p.asTask("app", int32(n), at+10) })
				if err := p.asTask("app", int32(n-1), 0); fault.CodeOf(err) != fault.IllegalGeneration {
					t.Errorf("an older task: %v", err)
				}
				standsAt(t, other, "g", at, true)
				standsAt(t, other, "app", at, true)
				if p.end(commit); commit {
					at += 10
				}
				standsAt(t, other, "g", at, false)
				standsAt(t, other, "app", at, false)
			}
		}
	})
}

// Goal: a producer that was fenced moves no offset and does the group no harm; what its successor has staged outlives a restart.
// Method: one group member, two producers of one id; Close and Start between the offsets and the commit.
func TestStagedPositionsSurviveRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Config{DataDir: t.TempDir()}
		m := startGroups(t, c)
		a := m.form("g")
		old, p := newTransactor(t, m.Member, "x", 15*time.Minute, true), newTransactor(t, m.Member, "x", 15*time.Minute, true)
		if err := old.asMember("g", a, 1); fault.CodeOf(err) != fault.ProducerFenced && fault.CodeOf(err) != fault.InvalidProducerEpoch {
			t.Errorf("the fenced producer: %v", err)
		}
		standsAt(t, m.Member, "g", -1, false)
		if err := p.asMember("g", a, 2); err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		p.at = startGroups(t, c).Member
		standsAt(t, p.at, "g", -1, true)
		p.end(true)
		standsAt(t, p.at, "g", 2, false)
	})
}

// shown is what a partition holds for a read_uncommitted consumer: key=value, or "marker".
func (m groupMember) shown(topic string, p record.Partition) (words []string) {
	m.t.Helper()
	for from := record.Offset(0); ; {
		q := broker.Fetch{MaxBytes: 1 << 20, Deadline: time.Now(), Partitions: []broker.FetchPartition{
			{Topic: topic, Partition: p, From: from, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch, MaxBytes: 1 << 20},
		}}
		got := responseOf(m.t, func(_ time.Time, done func(broker.Fetched)) { m.cluster.Fetch(q, done) }).Partitions[0]
		if got.Err != nil {
			m.t.Fatal(got.Err)
		}
		if len(got.Batches) == 0 {
			return words
		}
		for rest := slices.Concat(got.Batches...); len(rest) > 0; {
			b, next, err := record.Next(rest)
			if err != nil {
				m.t.Fatal(err)
			}
			for r, err := range b.Records(0) {
				if err != nil {
					m.t.Fatal(err)
				}
				words = append(words, fmt.Sprintf("%s=%s", r.Key, r.Value))
				if b.Control() {
					words[len(words)-1] = "marker"
				}
			}
			rest, from = next, b.LastOffset()+1
		}
	}
}

func isMarker(word string) bool { return word == "marker" }

// Goal: of many transactions a compacted log keeps the newest committed record of each key, and after delete.retention.ms no
// marker; an open one stops it; the same holds for offsets. Method: a node in fake time; commits and aborts in turns, one
// transaction left open for a while; a restart at the end.
func TestCompactionOfTransactions(t *testing.T) {
	integration.Only(t)
	synctest.Test(t, func(t *testing.T) {
		c := Config{DataDir: t.TempDir()}
		m := startGroups(t, c)
		n := client.NewTopic{Name: "changelog", Configs: map[string]string{
			"cleanup.policy": "compact", "delete.retention.ms": "300000", "max.compaction.lag.ms": "30000",
		}}
		if _, err := m.Client().CreateTopic(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		p, slow := newTransactor(t, m.Member, "x", 15*time.Minute, true), newTransactor(t, m.Member, "slow", 15*time.Minute, true)
		for i := range record.Offset(20) {
			p.put("changelog", "a", fmt.Sprint(i))
			for range 10 { // enough rows to justify a compaction pass
				mustRetry(t, func() error { return p.asTask("app", 1, i) })
			}
			p.end(i%2 == 0)
		}
		slow.put("changelog", "a", "open")
		after := func(d time.Duration, markers int, want ...string) {
			t.Helper()
			<-time.After(d)
			synctest.Wait()
			all := m.shown("changelog", 0)
			records := slices.DeleteFunc(slices.Clone(all), isMarker)
			if !slices.Equal(records, want) || len(all)-len(records) != markers {
				t.Fatalf("%v, want %v and %d markers", all, want, markers)
			}
		}
		after(2*time.Minute, 20, "a=18", "a=open")
		slow.end(false)
		after(2*time.Minute, 11, "a=18") // those that abort
		after(9*time.Minute, 0, "a=18")
		// The storage engine decides when a pass is worth it: after three hours at the latest.
		for end := time.Now().Add(4 * time.Hour); ; <-time.After(10 * time.Minute) {
			rows := m.shown(config.OffsetsTopic, group.PartitionOf("app", config.OffsetsPartitions))
			rows = slices.DeleteFunc(rows, isMarker)
			if len(rows) == 1 {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("positions: %q", rows)
			}
		}
		for r := range m.directory.Residents().Replicas() {
			if v := r.View(); r.Topic() != nil && r.Topic().Name == n.Name && v.Aborts.Len() > 0 {
				t.Errorf("%d aborted transactions outlive their markers", v.Aborts.Len())
			}
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		m = startGroups(t, c)
		standsAt(t, m.Member, "app", 18, false)
		p.at = m.Member
		p.put("changelog", "b", "new")
		p.end(true)
		after(time.Second, 1, "a=18", "b=new")
	})
}

// Goal: under the default settings commit markers go with a next pass, from a changelog and from the offsets, while a tombstone
// and an abort marker stay; then the logs rest. Method: a node in fake time commits ten times a second, and is restarted at once.
func TestCommitMarkersGoBeforeTombstones(t *testing.T) {
	integration.Only(t)
	synctest.Test(t, func(t *testing.T) {
		c := Config{DataDir: t.TempDir()}
		m := startGroups(t, c)
		n := client.NewTopic{Name: "changelog", Configs: map[string]string{"cleanup.policy": "compact"}}
		if _, err := m.Client().CreateTopic(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		p := newTransactor(t, m.Member, "x", time.Minute, true)
		p.put("changelog", "b", "aborted")
		p.end(false)
		p.put("changelog", "gone", "")
		for i := range record.Offset(200) {
			p.put("changelog", "a", fmt.Sprint(i))
			mustRetry(t, func() error { return p.asTask("app", 1, i) })
			p.end(true)
			<-time.After(100 * time.Millisecond)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		m = startGroups(t, c)
		for begin := time.Now(); ; <-time.After(10 * time.Minute) {
			got, rows := m.shown("changelog", 0), m.shown(config.OffsetsTopic, group.PartitionOf("app", config.OffsetsPartitions))
			if slices.Equal(got, []string{"marker", "gone=", "a=199"}) && len(rows) == 1 {
				break
			}
			if time.Since(begin) > 4*time.Hour { // so few bytes may wait three hours for their pass
				t.Fatalf("%d rows of positions are left, and of the changelog %v", len(rows), got)
			}
		}
		standsAt(t, m.Member, "app", 199, false)
		entries := func() (sum uint64) {
			for r := range m.directory.Residents().Replicas() {
				if v := r.View(); r.Topic() != nil && r.Topic().Name == n.Name {
					sum += v.LastIndex()
					if v.Tombstones > 0 || v.Aborts.Len() != 1 {
						t.Errorf("tombstones may go through %d, %d transactions are aborted", v.Tombstones, v.Aborts.Len())
					}
				}
			}
			return sum
		}
		before := entries()
		<-time.After(10 * time.Minute)
		if now := entries(); now != before {
			t.Errorf("the idle log grew from entry %d to %d", before, now)
		}
	})
}
