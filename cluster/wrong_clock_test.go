//go:build node || integration

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/internal/coordinators"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

const day = 24 * time.Hour

// setBy is a time of time.Now as it is read on a machine whose clock was set: the wall clock has moved, and the monotonic
// one has not. Package time has no way to make one.
func setBy(t testing.TB, now time.Time, by time.Duration) time.Time {
	set := now
	*(*uint64)(unsafe.Pointer(&set)) += uint64(by/time.Second) << 30 // seconds stand above 30 bits of nanoseconds
	if set.Sub(now) != 0 || set.UnixMilli()-now.UnixMilli() != by.Milliseconds() {
		t.Errorf("%v set by %v is not %v: time.Time has another form", now, by, set)
	}
	return set
}

// clocked is three nodes, the first of which has a clock of its own, and a client whose clock is right. Its topic "t" keeps
// records, and groups keep their offsets, for clockedKeeps.
type clocked struct {
	*trio
	client *kgo.Client
	admin  *kadm.Client
}

const clockedKeeps = coordinators.SweepEvery + coordinators.SweepEvery/2

func newClocked(t *testing.T, stamps string, first func() time.Time) *clocked {
	w := &clocked{trio: newNodes(t, 3, 1, func(n int, c *Config) {
		c.OffsetsRetention = clockedKeeps
		if n == 1 {
			c.Now = first
		}
	})}
	t.Cleanup(w.close)
	w.until("the vote of all", func() bool { return w.voters() == 3 })
	var err error
	w.client, err = kgo.NewClient(kgo.SeedBrokers(w.addresses()...), kgo.Dialer(w.dial), kgo.DefaultProduceTopic("t"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.client.Close)
	w.admin = kadm.NewClient(w.client)
	settings := map[string]*string{
		"retention.ms": new(fmt.Sprint(clockedKeeps.Milliseconds())), "message.timestamp.type": &stamps,
		config.KeyTimestampBefore: new("3600000"),
	}
	if _, err := w.admin.CreateTopic(context.Background(), 3, 3, settings, "t"); err != nil {
		t.Fatal(err)
	}
	for p := range record.Partition(3) {
		w.hand("t", p, record.MemberID(p+1))
	}
	return w
}

// hand has a node lead a partition.
func (w *clocked) hand(topic string, p record.Partition, to record.MemberID) {
	w.t.Helper()
	w.until("another leader", func() bool { return w.member(2).Client().TransferLeader(context.Background(), topic, p, to) == nil })
}

// write adds a record to each partition.
func (w *clocked) write() {
	w.t.Helper()
	for p := range int32(3) {
		if err := w.client.ProduceSync(context.Background(), &kgo.Record{Partition: p}).FirstErr(); err != nil {
			w.t.Errorf("write to partition %d: %v", p, err)
		}
	}
}

// kept counts the partitions that have their first record, and the groups that have an offset.
func (w *clocked) kept(groups ...string) (partitions, positions int) {
	w.t.Helper()
	starts, err := w.admin.ListStartOffsets(context.Background(), "t")
	if err = cmp.Or(err, starts.Error()); err != nil {
		w.t.Fatal(err)
	}
	starts.Each(func(o kadm.ListedOffset) {
		if o.Offset == 0 {
			partitions++
		}
	})
	for _, name := range groups {
		at, err := w.member(2).Client().GroupOffsets(context.Background(), name)
		if err != nil {
			w.t.Fatal(err)
		}
		positions += len(at)
	}
	return partitions, positions
}

// Goal: a node whose clock is a day ahead or behind takes records of the right time, and lets neither records nor offsets of
// groups go early or late. Method: in fake time, write and commit at each of three nodes, hand each log on to the next node, and
// look before and after the retention is over.
func TestWrongClock(t *testing.T) {
	integration.Only(t)
	for _, off := range []time.Duration{day, -day} {
		t.Run(off.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newClocked(t, "CreateTime", func() time.Time { return time.Now().Add(off) })
				w.write()
				groups := []string{"a", "b", "c"}
				for i, name := range groups {
					first, next := record.MemberID(i+1), record.MemberID((i+1)%3+1)
					w.commit(name, first, next)
					w.hand("t", record.Partition(i), next)
				}
				<-time.After(coordinators.SweepEvery + time.Minute)
				if partitions, positions := w.kept(groups...); partitions != 3 || positions != 3 {
					t.Errorf("before their time, %d of 3 records and %d of 3 positions are left", partitions, positions)
				}
				<-time.After(coordinators.SweepEvery)
				if partitions, positions := w.kept(groups...); partitions != 0 || positions != 0 {
					t.Errorf("after their time, %d records and %d positions are left", partitions, positions)
				}
			})
		})
	}
}

// commit stores an offset of a group at one coordinator, and hands the group to the next.
func (w *clocked) commit(name string, first, next record.MemberID) {
	w.t.Helper()
	var at kadm.Offsets
	at.AddOffset("t", 0, 1, -1)
	if err := w.admin.FindGroupCoordinators(context.Background(), name).Error(); err != nil {
		w.t.Fatal(err)
	}
	w.until("the topic of groups", func() bool { return w.member(2).table.Load().Topics[config.OffsetsTopic] != nil })
	p := group.PartitionOf(name, int32(len(w.member(2).table.Load().Topics[config.OffsetsTopic].Partitions)))
	w.hand(config.OffsetsTopic, p, first)
	if err := w.admin.CommitAllOffsets(context.Background(), name, at); err != nil {
		w.t.Fatal(err)
	}
	w.hand(config.OffsetsTopic, p, next)
}

// Goal: a clock that is set while its node leads never reaches a log, also not before another node has noticed, nor by way of the
// controller: the time of a log does not go back, so retention would take a day of records. Method: in real time, set the
// controller's clock, write at all nodes until it is known, and read when the records were appended.
func TestClockIsSetUnderLoad(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	var off atomic.Int64
	w := newClocked(t, "LogAppendTime", func() time.Time { return setBy(t, time.Now(), time.Duration(off.Load())) })
	w.write()
	written := 3
	off.Store(int64(day))
	set := time.Now()
	w.until("a beat of each node", func() bool {
		w.write()
		written += 3
		for n := 1; n <= 3; n++ {
			if !w.member(n).clocks.MeasuredAt().After(set) {
				return false
			}
		}
		return true
	})
	w.write()
	written += 3
	w.client.AddConsumeTopics("t")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for written > 0 {
		got := w.client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d records are missing: %v", written, got.Err())
		}
		for _, r := range got.Records() {
			written--
			if time.Since(r.Timestamp).Abs() > time.Hour {
				t.Fatalf("offset %d of partition %d was appended at %v", r.Offset, r.Partition, r.Timestamp)
			}
		}
	}
}
