//go:build node || integration

package kafka

import (
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Goal: the port means the same on Millstream's gateway as on Apache Kafka. Method: one suite for both.
func TestConformance(t *testing.T) {
	t.Run("millstream", func(t *testing.T) { conform(t, startMember(t, cluster.Config{Kafka: "127.0.0.1:0"}).KafkaAddr()) })
	t.Run("kafka", func(t *testing.T) { conform(t, kafkaserver.Start(t)) })
}

func startMember(t *testing.T, c cluster.Config) *cluster.Member {
	c.DataDir = t.TempDir()
	return clustertest.Start(t, c)
}

func conform(t *testing.T, address string) {
	run := func(name string, old bool, test func(*rig)) {
		t.Run(name, func(t *testing.T) { test(newRig(t, Config{Seeds: []string{address}, Dir: t.TempDir()}, old)) })
	}
	run("topics", false, testTopics)
	run("records", false, testRecords)
	run("epochs", false, testEpochs)
	run("crowded", false, testCrowded)
	run("positions", false, testPositions)
	run("tombstones", false, testTombstones)
	for protocol, old := range map[string]bool{"newest": false, "first": true} {
		run("transactions/"+protocol, old, testTransactions)
		run("take over/"+protocol, old, testTakeOver)
		run("abandoned/"+protocol, old, testAbandoned)
		run("members/"+protocol, old, testMembers)
	}
}

func testTopics(r *rig) {
	name := r.topic("", 2, keyCleanup, "compact,delete", keyRetentionMs, "100000", keyTimestampAfter, fmt.Sprint(math.MaxInt64))[0].Topic
	is, _ := r.Topic(who, name)
	same(r, "as made", is, host.Topic{Partitions: 2, RetentionMs: 100_000})
	same(r, "listed", slices.Contains(r.TopicNames(who), name), true)
	r.refused(r.make(host.NewTopic{Name: name, Partitions: 1}), name, fault.TopicAlreadyExists)
	r.refused(r.make(host.NewTopic{Name: name + "-bad", Partitions: 1, Configs: map[string]string{keyCleanup: "x"}}), "", fault.InvalidConfig)
	r.refused(r.make(host.NewTopic{Name: "no good", Partitions: 1}), "", fault.InvalidTopic)
	r.ok(await(func(done func([]error)) {
		r.Retain(who, []host.Retention{{Topic: name, RetentionMs: 200_000}}, soon(), done)
	})[0])
	is, _ = r.Topic(who, name)
	same(r, "retention", is.RetentionMs, 200_000)
	testExpiry(r)

	c := r.c
	c.Replicas = 5
	other := newRig(r.T, c, false)
	other.refused(other.make(host.NewTopic{Name: name + "-five", Partitions: 1}), "Replicas", fault.InvalidReplicationFactor)
	other.ok(other.Watch(r.Context(), name, name+"-late"))
	_, there := other.Topic(who, name+"-late")
	same(r, "there before it is made", there, false)
	r.ok(r.make(host.NewTopic{Name: name + "-late", Partitions: -1}))
	other.until("a topic that another has made", func() bool {
		other.ok(other.Watch(r.Context()))
		_, there := other.Topic(who, name+"-late")
		return there
	})
	<-other.changed

	grow := kmsg.NewPtrCreatePartitionsRequest()
	grow.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}}
	_, err := ask[*kmsg.CreatePartitionsResponse](r.Context(), r.Port, anyBroker, grow)
	r.ok(err)
	other.until("a new partition", func() bool { return other.boundsOf(host.Partition{Topic: name, Number: 2}).Err == nil })
	<-other.changed

	r.ok(r.delete(name + "-late"))
	_, there = r.Topic(who, name+"-late")
	same(r, "there after it is deleted", there, false)
	r.refused(r.delete(name+"-late"), "", fault.UnknownTopicOrPartition)
}

func testExpiry(r *rig) {
	keepsAll := host.Topic{Partitions: 1, RetentionMs: host.KeepAll}
	is, _ := r.Topic(who, r.topic("-compacted", 1, keyCleanup, "compact", keyRetentionMs, "100000")[0].Topic)
	same(r, "only compacted", is, keepsAll)
	same(r, "with settings that cannot be read", settingsOf(nil).isOpaque, true)

	sized := r.topic("-sized", 1, keyCleanup, "compact,delete", keyRetentionBytes, "1000000000")[0].Topic
	is, _ = r.Topic(who, sized)
	same(r, "with a size limit", is.LimitsSize, true)
	r.ok(await(func(done func([]error)) {
		r.Retain(who, []host.Retention{{Topic: sized, RetentionMs: host.KeepAll}}, soon(), done)
	})[0])
	r.until("the brokers show no limit", func() bool {
		r.askSettings(r.Context(), []string{sized})
		is, _ = r.Topic(who, sized)
		return is == keepsAll
	})
}

func testEpochs(r *rig) {
	part := r.topic("", 1)[0]
	r.ok(r.send(part, life(1), 0, "a", "b").Err)
	for epoch, most := range map[record.Epoch]record.Offset{0: 0, 1: 0, 2: 0, 250: -1} { // the epoch of the records has not ended
		r.ok(await(func(done func(error)) {
			r.EpochEnd(who, part, epoch, soon(), func(end record.Offset, err error) {
				if end > most {
					r.Errorf("epoch %d ends at %d", epoch, end)
				}
				done(err)
			})
		}))
	}
}

func testRecords(r *rig) {
	part := r.topic("", 1, "max.message.bytes", "10000")[0]
	same(r, "first", r.send(part, life(1), 0, "a", "b"), host.Produced{Base: 0})
	same(r, "sent again", r.send(part, life(1), 0, "a", "b"), host.Produced{Base: 0})
	same(r, "of another life", r.send(part, life(2), 0, "c"), host.Produced{Base: 2})
	r.refused(r.send(part, life(1), 7, "gap").Err, "", fault.OutOfOrderSequence)
	r.refused(r.send(part, life(1), 2, strings.Repeat("x", 20_000)).Err, "max.message.bytes", fault.RecordTooLarge)
	want := "a b c"
	for i, codec := range []record.Codec{record.CodecGzip, record.CodecSnappy, record.CodecLZ4, record.CodecZstd} {
		value := strings.Repeat(codec.String(), 100)
		b := host.Produce{Partition: part, Frame: frame(r, codec, life(1), record.Sequence(2+i), value)}
		r.ok(await(func(done func(host.Produced)) { r.Produce(who, b, soon(), done) }).Err)
		want += " " + value
	}
	same(r, "read", r.read(part, true), want)
	for _, size := range []int{1, 100} { // less than one batch, and less than two
		a := r.fetch(host.Fetch{Partition: part, From: 1, MaxBytes: size}, soon())
		values, _ := valuesOf(r, a.Batches)
		same(r, "one batch", fmt.Sprint(values, a.HighWatermark, a.LastStable, a.Err), "[a b] 7 7 <nil>")
	}

	r.ok(await(func(done func(error)) { r.Trim(who, part, 2, soon(), done) }))
	sameBounds(r, "bounds", r.boundsOf(part), host.Bounds{Start: 2, End: 7, Stable: 7})
	for _, from := range []record.Offset{1, 100} {
		r.refused(r.fetch(host.Fetch{Partition: part, From: from, MaxBytes: 1}, soon()).Err, "", fault.OffsetOutOfRange)
	}
	for _, missing := range []host.Partition{{Topic: part.Topic, Number: 1}, {Topic: r.name + "-missing"}} {
		r.refused(r.fetch(host.Fetch{Partition: missing}, soon()).Err, "", fault.UnknownTopicOrPartition)
		r.refused(r.send(missing, life(1), 0, "a").Err, "", fault.UnknownTopicOrPartition)
		r.refused(r.boundsOf(missing).Err, "", fault.UnknownTopicOrPartition)
	}

	for at, want := range map[time.Time]record.Offset{time.UnixMilli(1): 2, soon(): -1} {
		found := await(func(done func([]host.OffsetAt)) { r.OffsetsAt(who, []host.Partition{part}, at, soon(), done) })
		same(r, "offset at a time", found[0], host.OffsetAt{Offset: want})
	}

	waiting := make(chan host.Fetched, 1)
	r.Fetch(who, host.Fetch{Partition: part, From: 7, MaxBytes: 1, Committed: true}, soon(), func(a host.Fetched) { waiting <- a })
	r.ok(r.send(part, life(2), 1, "awaited").Err)
	values, _ := valuesOf(r, (<-waiting).Batches)
	same(r, "awaited", fmt.Sprint(values), "[awaited]")
}

// testCrowded has many partitions written and read at once, each with a batch that is larger than was asked for, and from two
// offsets: nobody may be told that there is nothing.
func testCrowded(r *rig) {
	parts := r.topic("", 12)
	var all sync.WaitGroup
	for _, part := range parts {
		all.Go(func() {
			for i := range 2 {
				if err := r.send(part, life(1), record.Sequence(i), fmt.Sprint(part.Number, "@", i)).Err; err != nil {
					r.Error(err)
				}
			}
		})
	}
	all.Wait()
	got := make([]host.Fetched, 4*len(parts))
	for i := range got {
		all.Go(func() {
			got[i] = r.fetch(host.Fetch{Partition: parts[i/4], From: record.Offset(i % 2), MaxBytes: 10, Committed: true}, time.Now())
		})
	}
	all.Wait()
	for i, a := range got {
		values, _ := valuesOf(r, a.Batches)
		same(r, "fetched", fmt.Sprint(values, a.Err), fmt.Sprint("[", i/4, "@", i%2, "] <nil>"))
	}
}

func testPositions(r *rig) {
	parts := r.topic("", 2)
	same(r, "of a group that is not there", r.stored(parts[0])[0], noPosition(parts[0]))
	r.ok(r.store(nil, parts[1], 7, "a note"))
	want := host.Position{Partition: parts[1], Offset: 7, LeaderEpoch: record.NoEpoch, Note: "a note", Guarded: true}
	same(r, "in the order asked", [2]host.Position(r.stored(parts[1], parts[0])), [2]host.Position{want, noPosition(parts[0])})
	same(r, "all", fmt.Sprint(r.stored()), fmt.Sprint([]host.Position{want}))
	r.refused(r.store(nil, parts[1], 8, strings.Repeat("x", 5000)), "offset.metadata.max.bytes", fault.OffsetMetadataTooLarge)
	groups := await(func(done func(host.Groups)) { r.Groups(who, soon(), done) })
	r.ok(groups.Err)
	same(r, "listed", slices.Contains(groups.Names, r.name), true)
}

// testTombstones follows what Fence says of deletions over a restart, with and without the folder.
func testTombstones(r *rig) {
	part, plain := r.topic("", 1, keyCleanup, "compact")[0], r.topic("-plain", 1)[0]
	r.ok(r.send(part, life(1), 0, "a", "b").Err)
	first := r.fence(part)
	same(r, "first look", first, host.Fenced{End: 2, Tombstones: 2, Topic: first.Topic})
	same(r, "no topic id", first.Topic.IsZero(), false)
	r.ok(r.send(part, life(1), 2, "c").Err)
	same(r, "after a restart", newRig(r.T, r.c, false).fence(part).Tombstones, 2)
	same(r, "without the folder", newRig(r.T, Config{Seeds: r.c.Seeds}, false).fence(part).Tombstones, 3)
	r.ok(r.fetch(host.Fetch{Partition: part, MaxBytes: 1}, soon()).Err)
	same(r, "after it was read as an input", r.fence(part).Tombstones, 2)
	r.ok(r.fetch(host.Fetch{Partition: part, MaxBytes: 1, Changelog: true}, soon()).Err)
	same(r, "while empty rows are restored", newRig(r.T, r.c, false).fence(part).Tombstones, 0)

	r.ok(r.send(plain, life(1), 0, "a").Err)
	same(r, "without compaction", r.fence(plain).Tombstones, 0)
	r.ok(r.delete(part.Topic))
	r.topic("", 1, keyCleanup, "compact")
	same(r, "same id for a new topic", r.fence(part).Topic == first.Topic, false)
}

func testTransactions(r *rig) {
	parts := r.topic("", 3)
	_, err := r.takeOver(500 * time.Hour)
	r.refused(err, "transaction.max.timeout.ms", fault.InvalidTransactionTimeout)
	by, err := r.takeOver(patience)
	r.ok(err)
	want, position := "", record.Offset(-1)
	for round, commit := range []bool{true, false, true, true} {
		sent := make(chan error, len(parts))
		for _, part := range parts {
			go func() { sent <- r.send(part, by, 0, fmt.Sprint(round, "a"), fmt.Sprint(round, "b")).Err }()
		}
		for range parts {
			r.ok(<-sent)
		}
		for range 2 { // the second is the first again
			r.ok(r.send(parts[0], by, 2, fmt.Sprint(round, "c")).Err)
		}
		r.ok(r.store(&by, parts[0], record.Offset(round), ""))
		at, b := r.stored(parts[0])[0], r.boundsOf(parts[0])
		same(r, "while it is open", fmt.Sprint(at.Offset, at.Unstable, b.End-b.Stable), fmt.Sprint(position, true, 3))
		same(r, "read while it is open", r.read(parts[0], true), want)

		next, err := r.finish(by, commit)
		if r.ok(err); commit {
			want, position = strings.TrimSpace(fmt.Sprintf("%s %[2]da %[2]db %[2]dc", want, round)), record.Offset(round)
		}
		end := record.Offset(4 * (round + 1))
		sameBounds(r, "bounds at once", r.boundsOf(parts[0]), host.Bounds{End: end, Stable: end})
		at = r.stored(parts[0])[0]
		same(r, "position at once", fmt.Sprint(at.Offset, at.Unstable), fmt.Sprint(position, false))
		same(r, "read at once", r.read(parts[0], true), want)
		again, err := r.finish(by, commit)
		r.ok(err)
		same(r, "asked again", again, next)
		if by = next; !commit && !r.bumps {
			by, err = r.takeOver(patience)
			r.ok(err)
		}
	}
	same(r, "what was aborted is there for others", strings.Contains(r.read(parts[0], false), "1a 1b 1c"), true)
}

func testTakeOver(r *rig) {
	part := r.topic("", 1)[0]
	old, err := r.takeOver(patience)
	r.ok(err)
	r.ok(r.send(part, old, 0, "lost").Err)
	r.ok(r.store(&old, part, 5, ""))
	open, err := awaitBoth(func(done func([]string, error)) { r.Open(who, soon(), done) })
	r.ok(err)
	same(r, "listed as open", slices.Contains(open, r.name), true)

	other := newRig(r.T, r.c, !r.bumps)
	other.name = r.name
	by, err := other.takeOver(patience)
	r.ok(err)
	sameBounds(r, "bounds once it is taken over", other.boundsOf(part), host.Bounds{End: 2, Stable: 2})
	same(r, "position", other.stored(part)[0], noPosition(part))
	r.refused(r.send(part, old, 1, "late").Err, "", fault.InvalidProducerEpoch, fault.ProducerFenced)
	_, err = r.finish(old, true)
	r.refused(err, "", fault.InvalidProducerEpoch, fault.ProducerFenced)

	r.ok(other.send(part, by, 0, "kept").Err)
	by, err = other.finish(by, true)
	r.ok(err)
	r.ok(other.send(part, by, 0, "orphan").Err)
	r.ok(await(func(done func(error)) { r.Abort(who, r.name, soon(), done) }))
	sameBounds(r, "bounds after the abort", r.boundsOf(part), host.Bounds{End: 6, Stable: 6})
	same(r, "read", r.read(part, true), "kept")
}

// testAbandoned has a task attempt end while its commit is on its way: the abort comes before the offsets, or between them and
// the end. The commit must neither move the position without the records, nor be told that it has.
func testAbandoned(r *rig) {
	part := r.topic("", 1)[0]
	for _, positionsFirst := range []bool{false, true} {
		by, err := r.takeOver(patience)
		r.ok(err)
		if r.ok(r.send(part, by, 0, "aborted").Err); positionsFirst {
			r.ok(r.store(&by, part, 1, ""))
		}
		_, err = r.finish(by, false)
		if r.ok(err); !positionsFirst {
			_ = r.store(&by, part, 1, "") // it is the end that counts
		}
		_, err = r.finish(by, true)
		same(r, "position", r.stored(part)[0].Offset, -1)
		r.refused(err, "", fault.ProducerFenced, fault.InvalidProducerEpoch, fault.InvalidTransactionState)
	}
	same(r, "read", r.read(part, true), "")
}

// testMembers commits as a member of a group whose generation has moved on.
func testMembers(r *rig) {
	part := r.topic("", 1)[0]
	member, former := r.join("")
	_, present := r.join(member)
	by, err := r.takeOver(patience)
	r.ok(err)
	for i, within := range []*host.Transactor{nil, &by} {
		for _, moved := range []bool{false, true} {
			tries := 0
			r.c.Credentials = func(host.Commit) (string, int32, error) {
				switch tries++; {
				case tries == 1:
					return member, former, nil
				case tries == 2:
					return "", 0, fault.New(fault.CoordinatorLoadInProgress, "rebalancing")
				case moved:
					return "", 0, fault.New(fault.IllegalGeneration, "moved")
				}
				return member, present, nil
			}
			if moved {
				r.refused(r.store(within, part, 99, ""), "moved", fault.IllegalGeneration)
			} else {
				r.ok(r.store(within, part, record.Offset(i), ""))
			}
			same(r, "asked for each try", tries >= 3, true)
		}
		if within != nil {
			_, err := r.finish(by, true)
			r.ok(err)
		}
		same(r, "position", r.stored(part)[0].Offset, record.Offset(i))
	}
}

type countingListener struct {
	net.Listener
	accepted atomic.Int32
}

func (l *countingListener) Accept() (net.Conn, error) {
	l.accepted.Add(1)
	return l.Listener.Accept()
}

// Goal: idle tasks share a few connections, hold nobody up, and are all answered at Close. Method: 200 fetches that would wait for a
// minute, and beside them one partition that is written and read in turns.
func TestManyIdleFetches(t *testing.T) {
	l := &countingListener{Listener: listen(t)}
	r := newRig(t, Config{Seeds: []string{startMember(t, cluster.Config{KafkaListener: l}).KafkaAddr()}}, false)
	parts := r.topic("", 21)
	idle := make(chan error, 200)
	for i := range cap(idle) {
		r.Fetch(who, host.Fetch{Partition: parts[1+i%20], MaxBytes: 1, Committed: true}, soon(), func(a host.Fetched) { idle <- a.Err })
	}
	for i := range 20 {
		waiting := make(chan host.Fetched, 1)
		r.Fetch(who, host.Fetch{Partition: parts[0], From: record.Offset(i), MaxBytes: 1, Committed: true}, soon(), func(a host.Fetched) {
			waiting <- a
		})
		r.ok(r.send(parts[0], life(1), record.Sequence(i), "x").Err)
		_, next := valuesOf(t, (<-waiting).Batches)
		same(t, "read up to", next, record.Offset(i+1))
	}
	same(t, "idle fetches that were answered", len(idle), 0)
	if n := l.accepted.Load(); n > 4*lanes {
		t.Errorf("%d connections", n)
	}
	r.Close()
	same(t, "answered when Close returns", len(idle), cap(idle))
	r.refused(<-idle, "", fault.Closing)
	r.refused(r.send(parts[0], life(1), 20, "x").Err, "", fault.Closing)
}

// Goal: a wrong address fails, and says what to try. Method: a port that was just closed, and the other doors of a member.
func TestWrongAddress(t *testing.T) {
	door := listen(t)
	m := startMember(t, cluster.Config{GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", KafkaListener: door, AdvertisedKafka: closedAddress(t)})
	for address, words := range map[string]string{
		closedAddress(t): "nothing listens", m.GRPCAddr(): "not its gRPC or HTTP port", m.HTTPAddr(): "not its gRPC or HTTP port",
		door.Addr().String(): "advertised.listeners", "127.0.0.1:x": "host:port",
	} {
		_, err := Dial(t.Context(), Config{Seeds: []string{address}})
		if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "deadline") {
			t.Errorf("%s: got %v, want %q without a wait", address, err, words)
		}
	}
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// closedAddress is one that nothing listens at.
func closedAddress(t *testing.T) string {
	l := listen(t)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return l.Addr().String()
}
