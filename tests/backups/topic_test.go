//go:build integration

package backups

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a topic is restored into another running cluster with all its replicas, without its open transaction, and serves nothing
// before. Method: the coordinator stops in the middle of a first restore. The target's producers have the ids of the original's.
func TestRestoreTopic(t *testing.T) {
	t.Parallel()
	ctx, l := within(t), newLocation()
	source := start(t, l.config(), 1)[0]
	createTopic(t, source.KafkaAddr(), "orders", 3)
	for p := range int32(3) {
		produce(t, source.KafkaAddr(), "orders", p, "a=1", "b=2")
	}
	want, open := contents(t, source, "orders"), dial(t, source.KafkaAddr(), kgo.TransactionalID("open"))
	check(t, errors.Join(open.BeginTransaction(), open.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()))
	backUp(t, source)

	nodes, o := start(t, l.config(), 4), backup.TopicOptions{Topic: "orders", As: "copy"}
	reached, resume := l.stall("get", "data/")
	failed := make(chan error)
	go func() {
		_, err := nodes[3].RestoreTopic(ctx, o)
		failed <- err
	}()
	<-reached
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	early := nodes[3].NewClient(client.WithCloseTimeout(time.Millisecond))
	if _, err := early.Produce(brief, client.Record{Topic: "copy"}); err == nil {
		t.Fatal("a half-restored topic takes a record")
	}
	_ = early.Close() // it gives the record up
	if m := l.manifest(t, backUp(t, nodes[0]).ID); len(m.Topics["copy"]) > 0 {
		t.Fatal("a backup has a half-restored topic")
	}
	if check(t, nodes[3].Close()); <-failed == nil {
		t.Fatal("an interrupted restore succeeds")
	}
	resume()
	if _, err := nodes[0].RestoreTopic(ctx, o); !errors.Is(err, fault.InvalidRequest) {
		t.Fatalf("among the backups of two clusters: %v", err)
	}
	o.ID = backUp(t, source).ID
	_, err := nodes[0].RestoreTopic(ctx, o)
	check(t, err)
	if _, err := nodes[1].RestoreTopic(ctx, o); !errors.Is(err, fault.TopicAlreadyExists) {
		t.Fatalf("over a complete topic: %v", err)
	}
	for _, m := range nodes[:3] {
		clustertest.Await(t, "the next leader", func() bool { return m.Client().TransferLeader(ctx, "copy", 0, m.ID()) == nil })
		wantContents(t, m, "copy", want)
	}
	for p := range int32(3) {
		produce(t, nodes[0].KafkaAddr(), "copy", p, "c=3")
	}
	if got := contents(t, nodes[0], "copy"); len(got) != len(want)+3 {
		t.Errorf("after three more records: %q", got)
	}
}

func connect(t *testing.T, m *cluster.Member) jetstream.JetStream {
	conn, err := nats.Connect(m.NATSAddr())
	check(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	check(t, err)
	return js
}

func fillStream(t *testing.T, m *cluster.Member, messages ...string) jetstream.Stream {
	js := connect(t, m)
	stream, err := js.CreateStream(within(t), jetstream.StreamConfig{
		Name: "ORDERS", Subjects: []string{"orders.>"}, MaxAge: 48 * time.Hour, MaxMsgs: 100,
	})
	check(t, err)
	for _, message := range messages {
		_, err := js.Publish(within(t), "orders.new", []byte(message))
		check(t, err)
	}
	return stream
}

// Goal: a stream that is restored beside its original keeps acknowledgements and deletions, and its maximum age is reported or
// lifted. Method: nats.go.
func TestRestoreStream(t *testing.T) {
	t.Parallel()
	ctx := within(t)
	m := start(t, newLocation().config(), 3)[0]
	stream := fillStream(t, m, "acknowledged", "deleted", "pending")
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker"})
	check(t, err)
	first, err := consumer.Next()
	check(t, err)
	check(t, errors.Join(first.DoubleAck(ctx), stream.DeleteMsg(ctx, 2)))
	original, err := stream.GetMsg(ctx, 3)
	check(t, err)
	backUp(t, m)
	for name, maxAge := range map[string]time.Duration{"EXPIRING": 48 * time.Hour, "KEPT": 0} {
		r, err := m.RestoreTopic(ctx, backup.TopicOptions{Source: backup.Source{NoExpiry: maxAge == 0}, Topic: "ORDERS", As: name})
		check(t, err)
		stream, err := connect(t, m).Stream(ctx, name)
		check(t, err)
		consumer, err := stream.Consumer(ctx, "worker")
		check(t, err)
		next, err := consumer.Next()
		check(t, err)
		if got, err := stream.GetMsg(ctx, 3); err != nil || !got.Time.Equal(original.Time) {
			t.Errorf("%s has %+v, want the time %v (%v)", name, got, original.Time, err)
		}
		if c := stream.CachedInfo().Config; string(next.Data()) != "pending" || next.Subject() != "orders.new" || c.MaxAge != maxAge ||
			len(r.Notes) != 2 {
			t.Errorf("%s delivers %q on %s, keeps for %v, and has the notes %q", name, next.Data(), next.Subject(), c.MaxAge, r.Notes)
		}
	}
}

// Goal: a cluster that was restored on one node gets its replicas back when nodes join. Method: read the topic, which starts above
// 0, from a node that has copied it.
func TestRestoredNodeGrows(t *testing.T) {
	t.Parallel()
	ctx, l, dir := within(t), newLocation(), t.TempDir()
	source := start(t, l.config(), 3)[0]
	createTopic(t, source.KafkaAddr(), "log", 2)
	produce(t, source.KafkaAddr(), "log", 0, "a=1", "b=2", "c=3")
	_, err := source.Client().DeleteRecords(ctx, "log", 0, 1)
	check(t, err)
	backUp(t, source)
	_, err = l.backups.Restore(ctx, backup.RestoreOptions{DataDir: dir})
	check(t, err)
	m := start(t, cluster.Config{DataDir: dir, Link: "127.0.0.1:0"}, 1)[0]
	for range 2 {
		m = start(t, cluster.Config{Link: "127.0.0.1:0", Join: []string{m.LinkAddr().String()}}, 1)[0]
	}
	clustertest.Await(t, "a replica on the third node", func() bool { return m.Client().TransferLeader(ctx, "log", 0, m.ID()) == nil })
	wantContents(t, m, "log", contents(t, source, "log"))
}
