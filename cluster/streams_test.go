//go:build node || integration

package cluster

import (
	"bytes"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// streaming runs f in fake time, with a node alone and its topic "t".
func streaming(t *testing.T, f func(u streamUser)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { f(streamUser{t, startGroups(t, Config{}).Member, "t"}) })
}

// restarted is the same user at the node's next start.
func (u streamUser) restarted() streamUser {
	if err := u.m.Close(); err != nil {
		u.t.Fatal(err)
	}
	u.m = startGroups(u.t, Config{DataDir: u.m.dir}).Member
	return u
}

func (u streamUser) of(topic string) streamUser { return streamUser{u.t, u.m, topic} }

func (u streamUser) living(kind string) []actors.Ref {
	synctest.Wait()
	return u.m.system.Living(kind)
}

// Goal: a cluster pays for streams only once it uses them; then those are woken that have something to watch, after a start and
// after a crash of their replica, and know what they knew. Method: three streams, and the actors that there are.
func TestStreamsWake(t *testing.T) {
	streaming(t, func(u streamUser) {
		u.is("queues", u.queues(), "")
		if n := len(u.living(streams.WakerKind)) + len(u.living(streams.SweeperKind)); n > 0 || broker.QueuesTopic(u.m.table.Load()) != nil {
			u.t.Errorf("%d actors, and the topics %v", n, u.m.table.Load().Topics)
		}
		for _, name := range []string{"idle", "tended", "queued"} {
			u.of(name).create(1, nil)
			u.of(name).bind("")
			u.of(name).publish("a0", "a1", "a2")
		}
		u.of("tended").bind(`,"max_records":2`)
		u = u.of("queued")
		u.queue("q", queue.Config{AckWait: time.Minute, MaxDeliveries: 1, DeadLetters: "dead"})
		u.is("taken", u.take("q", 2), "a0×1 a1×1")
		u.settle("q", queue.Ack, 0)

		u = u.restarted()
		<-time.After(time.Second)
		u.is("awake after a start", len(u.living(streamactor.KindName)), "2")
		p := u.m.replicaOf("queued")
		before := p.View().Epoch
		p.Ref().Tell(partition.Configure{Settings: partition.Settings{Class: state.ClassCount}})
		_ = u.produce(record.CodecNone, nil, record.Record{}) // it writes to a class that does not exist
		<-time.After(2 * time.Minute)
		u.is("a new term", p.View().Epoch > before, "true")
		if u.m.table.Load().Topics["dead"] == nil {
			u.t.Fatal("nobody has given up the record that was out")
		}
		u.is("given up", u.of("dead").all(), "a1")
		u.is("the rest", u.take("q", 1), "a2×1")
		u.is("limited", u.of("tended").all(), "a1 a2")
		u.is("a duplicate", u.of("idle").publish("a1"), "[{1 2   <nil>}]")
		<-time.After(streamactor.IdleFor + 2*time.Minute)
		u.is("awake in the end", len(u.living(streamactor.KindName)), "1")
		u.is("woken by a question", u.of("idle").all(), "a0 a1 a2")
	})
}

// Goal: a request that reaches a stream actor as it stops for idleness is answered by the next incarnation. Method: end the
// actor, and ask at once.
func TestStreamFallsAsleep(t *testing.T) {
	streaming(t, func(u streamUser) {
		u.queue("q", queue.Config{})
		at, answers := broker.At{Topic: u.topic}, make(chan error, 3)
		for range 10 {
			actor := u.living(streamactor.KindName)[0]
			u.m.broker.Take(at, stream.Take{Name: "q", Wait: time.Second}, func(_ broker.Taken, err error) { answers <- err })
			u.m.system.Stop(streamactor.KindName, actor.Identity().Name)
			u.m.broker.PutQueue(at, stream.PutQueue{Name: "q"}, func(_ stream.Put, err error) { answers <- err })
			u.m.broker.Take(at, stream.Take{Name: "q"}, func(_ broker.Taken, err error) { answers <- err })
			for range cap(answers) {
				if err := <-answers; err != nil {
					u.t.Fatal(err)
				}
			}
		}
	})
}

// Goal: a deleted topic takes all of its stream with it, and a new one of its name begins empty. Method: a stream that is large
// enough for a cache, with a queue at which a take waits; then the databases, and the rows after two sweeps.
func TestStreamsGoWithTheirTopic(t *testing.T) {
	streaming(t, func(u streamUser) {
		u = u.of("s")
		u.create(1, nil)
		u.bind("")
		u.publish("a0")
		refusedWith(u.t, "many", u.produce(record.CodecZstd, nil, make([]record.Record, 30_000)...), fault.None)
		u.queue("q", queue.Config{Start: queue.StartNew})
		u.of("t").queue("stays", queue.Config{})
		<-time.After(time.Minute)
		caches := func() int {
			synctest.Wait()
			all, err := u.m.storage.States.List()
			refusedWith(u.t, "list", err, fault.None)
			return len(all)
		}
		metrics := httptest.NewRecorder()
		u.m.MetricsHandler().ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
		if u.is("caches", caches(), "1"); !strings.Contains(metrics.Body.String(), "millstream_queue_awake_queues 2\n") {
			u.t.Error("the metrics do not count two queues")
		}
		waiting, _ := u.wait("q")
		synctest.Wait()
		u.delete()
		refusedWith(u.t, "the take", get(u.t, waiting).err, fault.UnknownTopicOrPartition)
		u.is("caches afterwards", caches(), "0")

		u.create(1, nil)
		u.bind("")
		u.is("queues", u.queues(), "t/stays")
		u.is("the same id", u.publish("a0"), "[{0 1   <nil>}]")
		u.is("streams with rows", u.streamsWithRows(), "3")
		<-time.After(2*streams.SweepInterval + time.Second)
		u.is("after two sweeps", u.streamsWithRows(), "2")
		u.is("queues", u.queues(), "t/stays")
	})
}

func (u streamUser) streamsWithRows() (n int) {
	for p := range record.Partition(config.QueuesPartitions) {
		r, _ := u.m.directory.Replica(record.TopicPartition{Topic: broker.QueuesTopic(u.m.table.Load()).ID, Partition: p})
		n += responseOf(u.t, func(deadline time.Time, done func(int)) {
			broker.QueryMachine(r.Ref, queuestate.Streams{}, deadline, func(s []queuestate.Stream, _ error) { done(len(s)) })
		})
	}
	return n
}

// Goal: a queue delivers neither aborted records nor open ones, and counts neither those nor markers. Method: one producer
// commits, aborts and commits, while a take waits.
func TestQueuesAndTransactions(t *testing.T) {
	streaming(t, func(u streamUser) {
		u.queue("q", queue.Config{})
		x := newTransactor(u.t, u.m, "x", time.Minute, true)
		x.write(1, "first")
		u.is("while it is open", u.take("q", 9).Hold, string(queue.HeldOpen))
		x.end(true)
		x.write(1, "aborted")
		x.end(false)
		x.write(1, "second")
		x.write(1, "third")
		x.end(true)
		synctest.Wait()
		u.is("pending", u.describe("q").Pending, "3")
		u.is("records", mustCall(u, u.m.cluster.DescribeStream, stream.Describe{}).Records, "3")
		u.is("taken", u.take("q", 9), "first×1 second×1 third×1")
		u.settle("q", queue.Ack, 0, 4, 5)
		waiting, _ := u.wait("q")
		x.write(1, "aborted")
		x.end(false)
		x.write(1, "last")
		x.end(true)
		u.is("waited for", get(u.t, waiting).answer, "last×1")
	})
}

// Goal: a dead letter is its record with where it came from, and without what was meant for that place; no record holds its queue
// up. Method: a compacted topic of small records gets one that fits, one without a key, and one that is too large.
func TestDeadLetters(t *testing.T) {
	streaming(t, func(u streamUser) {
		for _, topic := range []string{"t", "no name", config.QueuesTopic} {
			_, err := tried(u, u.m.cluster.PutQueue, stream.PutQueue{Name: "q", Config: queue.Config{DeadLetters: topic}})
			refusedWith(u.t, "dead letters to "+topic, err, fault.InvalidConfig)
		}
		dead := u.of("dead")
		dead.create(1, map[string]*string{config.KeyCleanupPolicy: new("compact"), config.KeyMaxMessageBytes: new("1024")})
		u.queue("q", queue.Config{DeadLetters: "dead"})
		var headers []record.Header
		for _, name := range []string{record.HeaderTTL, "Mine", "Nats-Msg-Id", "Nats-Expected-Stream", record.HeaderDeadQueue} {
			headers = append(headers, record.Header{Key: name, Value: []byte("1h")})
		}
		refusedWith(u.t, "produce", u.produce(record.CodecGzip, nil, record.Record{Key: []byte("k"), Value: []byte("fits"), Headers: headers},
			record.Record{Value: []byte("keyless")}, record.Record{Key: []byte("l"), Value: make([]byte, 1024)}), fault.None)
		u.take("q", 9)
		u.settle("q", queue.Reject, 0, 1, 2)
		<-time.After(time.Second)
		got := dead.all()
		if dead.is("values", got, "fits keyless "); len(got) != 3 {
			return
		}
		u.is("headers", strings.ReplaceAll(fmt.Sprintf("%s", got[0].Headers), "Millstream-Dead-", ""),
			"[{Mine 1h} {Topic t} {Partition 0} {Offset 0} {Queue q} {Deliveries 1} {Reason no good}]")
		u.is("a key for compaction", string(got[1].Key), "t/0/1")
		u.is("why it is empty", bytes.Contains(got[2].Headers[5].Value, []byte("over max.message.bytes=1024")), "true")
		u.is("the floor", u.describe("q").Floor.Next, "3")

		mixed := proposals("a0", "b"+strings.Repeat(".", 1024), "c2", "d3", "e4")
		mixed.Records[2].Record.Key, mixed.Records[3].Record.TimestampMs = nil, time.Now().Add(48*time.Hour).UnixMilli()
		var told []string
		for _, r := range mustCall(dead, u.m.cluster.Publish, mixed).Receipts {
			told = append(told, fmt.Sprint(r.Sequence, " ", fault.CodeOf(r.Err)))
		}
		u.is("a publish has the checks of a produce", told, fmt.Sprintf("[4 %v 0 %v 0 %v 0 %v 5 %[1]v]",
			fault.None, fault.RecordTooLarge, fault.InvalidRecord, fault.InvalidTimestamp))
		_, err := tried(u.of(config.QueuesTopic), u.m.cluster.Publish, proposals("a"))
		refusedWith(u.t, "to an internal topic", err, fault.InvalidTopic)
	})
}

// Goal: keys count for the size of a take, also beyond what the index keeps of them. Method: ten of 100 kB, and room for one.
func TestTakeOfHugeKeys(t *testing.T) {
	streaming(t, func(u streamUser) {
		for range 10 {
			refusedWith(u.t, "produce", u.produce(record.CodecNone, nil, record.Record{Key: make([]byte, 100_000), Value: []byte("v")}), fault.None)
		}
		u.queue("q", queue.Config{})
		take := func(at broker.At, t stream.Take, done func(broker.Taken, error)) { u.m.cluster.Take(at, t, done) }
		for range 10 {
			u.is("taken", mustCall(u, take, stream.Take{Name: "q", Records: 10, Bytes: 40_000}), "v×1")
		}
	})
}
