//go:build integration

package nats

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

const messagesInBatch = 20

// publishingLoad has a stream for each feature. Its clients repeat each operation, with a message id, until it is acknowledged.
type publishingLoad struct {
	*load
	done map[string]*atomic.Int64 // operations by stream
}

var loadStreams = []jetstream.StreamConfig{
	{Name: "batches", AllowAtomicPublish: true}, {Name: "counters", AllowMsgCounter: true}, {Name: "schedules", AllowMsgSchedules: true},
}

// Goal: under kills and planned changes of leader, a batch is whole, a counter is exact, and a schedule fires once. Method: two clients
// of each feature keep running while three nodes are killed and stopped in turn; then a gRPC client reads the topics.
func TestPublishingUnderKills(t *testing.T) {
	t.Parallel()
	m := newNodes(t, 3)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	l := &publishingLoad{load: newLoad(t, m), done: map[string]*atomic.Int64{}}
	for _, c := range loadStreams {
		c.Subjects, c.Duplicates, l.done[c.Name] = []string{c.Name + ".>"}, 12*time.Hour, new(atomic.Int64)
		l.retry(c.Name, func(ctx context.Context) error { _, err := l.js.CreateStream(ctx, c); return err })
	}
	var stopping atomic.Bool
	var writers sync.WaitGroup
	running, abort := context.WithCancel(t.Context())
	defer func() { abort(); writers.Wait() }()
	for i := range 2 * len(loadStreams) {
		conn := l.connect().Conn()
		writers.Go(func() { l.write(running, conn, loadStreams[i/2].Name, i, &stopping) })
	}
	for round := range max(*kills, 6) {
		l.awaitOperations()
		if victim := m.servers[round%3]; round/3%2 == 0 {
			victim.Kill()
		} else {
			victim.Stop() // it hands over its partitions first
		}
		l.awaitOperations()
		if err := m.start(round % 3); err != nil {
			t.Fatal(err)
		}
	}
	stopping.Store(true)
	writers.Wait()
	l.checkBatches()
	l.checkCounter()
	l.checkSchedules()
}

func (l *publishingLoad) awaitOperations() {
	for name, done := range l.done {
		from := done.Load()
		harness.Await(l.t, limit, func() bool { return done.Load() > from+10 }, "more operations on %s", name)
	}
}

func (l *publishingLoad) write(ctx context.Context, conn *nats.Conn, stream string, writer int, stopping *atomic.Bool) {
	for n := 0; !stopping.Load(); n++ {
		for attempt := 0; !attemptOperation(conn, stream, fmt.Sprintf("%d-%d", writer, n), attempt); attempt++ {
			if backoff.Sleep(ctx, pace) != nil {
				return
			}
		}
		if l.done[stream].Add(1); backoff.Sleep(ctx, pace/5) != nil {
			return
		}
	}
}

// attemptOperation reports whether the stream has the operation.
func attemptOperation(conn *nats.Conn, stream, id string, attempt int) bool {
	m := &nats.Msg{Subject: stream + ".a", Header: nats.Header{}}
	switch stream {
	case "batches":
		m.Header.Set("Nats-Batch-Id", fmt.Sprintf("%s-%d", id, attempt))
		for i := 1; i <= messagesInBatch; i++ {
			m.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i))
			if m.Data = fmt.Appendf(nil, "%s#%d", id, i); i < messagesInBatch && conn.PublishMsg(m) != nil {
				return false
			}
		}
		m.Header.Set("Nats-Batch-Commit", "1")
	case "counters":
		m.Header.Set("Nats-Incr", "1")
	default:
		m.Subject, m.Data = stream+".job."+id, []byte(id)
		m.Header.Set("Nats-Schedule", "@at "+time.Now().Add(300*time.Millisecond).Format(time.RFC3339Nano))
		m.Header.Set("Nats-Schedule-Target", stream+".out")
	}
	m.Header.Set("Nats-Msg-Id", id)
	response, err := conn.RequestMsg(m, requestTimeout)
	var ack struct{ Error *nats.APIError }
	const duplicateInBatch = 10201
	return err == nil && json.Unmarshal(response.Data, &ack) == nil && (ack.Error == nil || ack.Error.ErrorCode == duplicateInBatch)
}

// records waits until a stream's last sequence is at least n, checks that it is n, and reads its topic.
func (l *publishingLoad) records(topic string, n int64) (all []client.Record) {
	t := l.t
	l.retry("the end of "+topic, func(ctx context.Context) error {
		s, err := l.js.Stream(ctx, topic)
		if err != nil {
			return err
		}
		if last := int64(s.CachedInfo().State.LastSeq); last < n {
			return fmt.Errorf("%d of %d messages", last, n)
		} else if last > n {
			t.Fatalf("%s has %d messages, want %d", topic, last, n)
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	c, err := remote.Dial(ctx, l.m.servers[0].GRPC())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	consumer := c.Consumer()
	defer consumer.Close()
	for err = consumer.Assign(ctx, topic, client.FromEarliest()); err == nil && int64(len(all)) < n; {
		var some []client.Record
		some, err = consumer.Poll(ctx)
		for _, r := range some {
			all = append(all, r.Clone())
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: %d records", topic, n)
	return all
}

func (l *publishingLoad) checkBatches() {
	var id string
	for i, r := range l.records("batches", l.done["batches"].Load()*messagesInBatch) {
		if i%messagesInBatch == 0 {
			id, _, _ = strings.Cut(string(r.Value), "#")
		}
		if want := fmt.Sprintf("%s#%d", id, i%messagesInBatch+1); string(r.Value) != want {
			l.t.Fatalf("record %d is %s, want %s", i, r.Value, want)
		}
	}
}

func (l *publishingLoad) checkCounter() {
	for i, r := range l.records("counters", l.done["counters"].Load()) {
		if want := fmt.Sprintf(`{"val":"%d"}`, i+1); string(r.Value) != want {
			l.t.Fatalf("record %d is %s, want %s", i, r.Value, want)
		}
	}
}

func (l *publishingLoad) checkSchedules() {
	n, fired := l.done["schedules"].Load(), map[string]bool{}
	for _, r := range l.records("schedules", 2*n) { // the duplicate window keeps the schedules in the log
		if string(r.Key) == "out" {
			fired[string(r.Value)] = true
		}
	}
	if int64(len(fired)) != n {
		l.t.Errorf("%d of %d schedules have fired", len(fired), n)
	}
}
