//go:build node || integration

package cluster

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: streams wait for the end of an upgrade; then every request works at a node that does not lead, and all that a stream
// knows outlives its leader. Method: one cluster in fake time goes through these in turn, since it costs most to start one.
func TestStreamsOfThree(t *testing.T) {
	t.Parallel()
	together(t, func(ctx context.Context, w *trio) {
		w.spread(ctx, "t", []record.MemberID{1, 2, 3})
		w.streamsWaitForAnUpgrade(ctx)
		w.streamsOfAnyTime()
		w.streamsAtAnyMember()
		w.takesEndWithTheirMember()
		w.streamsOutliveTheirLeader()
	})
}

// beside is a user of topic "t" at a node that does not lead it.
func (w *trio) beside() streamUser { return streamUser{w.t, w.member(w.leaderOf("t")%3 + 1), "t"} }

func (w *trio) streamsWaitForAnUpgrade(ctx context.Context) {
	w.spread(ctx, "far", []record.MemberID{2})
	w.runsBuild(ctx, 7)
	u, began := w.beside(), time.Now()
	_, described := tried(u, u.m.cluster.DescribeStream, stream.Describe{})
	_, withoutReplica := tried(streamUser{w.t, w.member(1), "far"}, w.member(1).cluster.DescribeStream, stream.Describe{})
	for _, err := range []error{
		described, withoutReplica, u.configure(config.KeyStream, `{"subjects":["t.>"]}`), u.configure(config.KeyKeepPerKey, "2"),
	} {
		if fault.CodeOf(err) != fault.UnsupportedVersion || !strings.Contains(err.Error(), "node 3") {
			w.t.Errorf("with an earlier build: %v", err)
		}
	}
	if u.is("queues", u.queues(), ""); time.Since(began) > time.Second || u.m.table.Load().Topics[config.QueuesTopic] != nil {
		w.t.Errorf("after %v there are the topics %v", time.Since(began), u.m.table.Load().Topics)
	}
	w.runsBuild(ctx, meta.Newest)
}

// streamsOfAnyTime describes topic "far" when a producer has given it a time that JSON cannot spell.
func (w *trio) streamsOfAnyTime() {
	u := streamUser{w.t, w.member(1), "far"}
	produce := func() error { return u.produce(record.CodecNone, nil, record.Record{TimestampMs: -1 << 60}) }
	refusedWith(w.t, "the record", retryRequest(produce), fault.None)
	if d, err := tried(u, u.m.cluster.DescribeStream, stream.Describe{}); err != nil || d.Records != 1 {
		w.t.Errorf("with a record of an ancient time: %+v, %v", d, err)
	}
}

// streamsAtAnyMember leaves the records a0 a2 a5 a6 at the offsets that they name, and queue q, which has a2 in flight.
func (w *trio) streamsAtAnyMember() {
	u := w.beside()
	port := u.m.cluster
	u.bind("")
	u.publish("a0", "b1", "a2", "c3")
	u.is("a duplicate", u.publish("a2"), "[{1 3   <nil>}]")
	stale := proposals("a4")
	stale.Records[0].LastSequence = new(uint64(0))
	u.is("a condition", mustCall(u, port.Publish, stale).Receipts, "[{2 4   <nil>}]")
	b4 := record.Record{Key: []byte("b"), Value: []byte("b4")}
	refusedWith(w.t, "an append that expects another end", u.produce(record.CodecNone, new(record.Offset(0)), b4), fault.ConditionFailed)
	refusedWith(w.t, "one that expects this", u.produce(record.CodecNone, new(record.Offset(4)), b4), fault.None)
	u.is("purged", mustCall(u, port.PurgeStream, stream.Purge{Filter: "t.b"}).Records, "2")
	u.is("removed", mustCall(u, port.RemoveRecord, stream.Remove{Offset: 3}).Records, "1")
	u.is("the rest", u.all(), "a0 a2")
	u.is("counted", mustCall(u, port.DescribeStream, stream.Describe{Subjects: ">"}).Counts, "[{t.a 2}]")

	u.queue("q", queue.Config{AckWait: 20 * time.Second, Client: json.RawMessage(`{"x":">"}`)})
	u.queue("brief", queue.Config{Start: queue.StartNew})
	u.is("queues", u.queues(), `t/brief t/q{"x":">"}`)
	until := time.Now().Add(time.Hour)
	u.is("paused", mustCall(u, port.PauseQueue, stream.PauseQueue{Name: "q", Until: until}).Config.PausedUntil.Equal(until), "true")
	u.is("meanwhile", u.take("q", 1).Hold, string(queue.HeldPaused))
	mustCall(u, port.PauseQueue, stream.PauseQueue{Name: "q"})
	u.is("taken", u.take("q", 9), "a0×1 a2×1")
	mustCall(u, port.ResetQueue, stream.ResetQueue{Name: "q", To: new(record.Offset(0))})
	u.is("after a reset", u.take("q", 9), "a0×1 a2×1")
	u.settle("q", queue.Ack, 0)

	given, cancel := u.wait("brief")
	cancel()
	refusedWith(w.t, "a take that is given up", get(w.t, given).err, fault.None)
	waiting, _ := u.wait("brief")
	u.publish("a5", "a6")
	u.is("a take that has waited", get(w.t, waiting).answer, "a5×1")
	u.take("brief", 9)
	waiting, _ = u.wait("brief")
	mustCall(u, port.DeleteQueue, stream.DeleteQueue{Name: "brief"})
	refusedWith(w.t, "a take at a deleted queue", get(w.t, waiting).err, fault.UnknownQueue)
}

func (w *trio) takesEndWithTheirMember() {
	u, leader := w.beside(), streamUser{w.t, w.member(w.leaderOf("t")), "t"}
	u.queue("new", queue.Config{Start: queue.StartNew})
	waiting, _ := u.wait("new")
	w.until("the take", func() bool { return leader.describe("new").Waiting == 1 })
	w.stop(int(u.m.ID()))
	if get(w.t, waiting).err == nil {
		w.t.Error("the take of a closed node was answered")
	}
	w.until("its end", func() bool { return leader.describe("new").Waiting == 0 })
	w.start(int(u.m.ID()))
}

func (w *trio) streamsOutliveTheirLeader() {
	u, first := w.beside(), w.leaderOf("t")
	waiting, _ := u.wait("new")
	there, _ := streamUser{w.t, w.member(first), "t"}.wait("new")
	w.until("the takes", func() bool { return u.describe("new").Waiting == 2 })
	w.cut(record.MemberID(first), true)
	if err := get(w.t, there).err; !fault.CodeOf(err).Retryable() {
		w.t.Errorf("a take at the leader that is cut off: %v", err)
	}
	u.is("its actors", len(w.member(first).system.Living(streamactor.KindName)), "0")
	w.stop(first)

	u.is("the records", u.all(), "a0 a2 a5 a6")
	u.is("message ids", u.publish("b1", "a7"), "[{1 2   <nil>} {0 8   <nil>}]")
	u.is("the take has moved", get(w.t, waiting).answer, "a7×1")
	d := u.describe("q")
	u.is("pending and out", []int64{d.Pending, int64(d.Out)}, "[3 1]")
	<-time.After(20 * time.Second)
	u.is("what was out", u.take("q", 9), "a2×2 a5×1 a6×1 a7×1")
}
