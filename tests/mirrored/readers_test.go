//go:build node || integration

package mirrored

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const postgres = "SET dialect = 'postgres';"

// offsetSink passes on the offsets of its records.
type offsetSink chan record.Offset

func (offsetSink) Open(context.Context, []connect.Partition) error { return nil }
func (offsetSink) Close() error                                    { return nil }
func (k offsetSink) Write(_ context.Context, records []connect.Record) error {
	for _, r := range records {
		k <- r.Place.Offset
	}
	return nil
}

type text struct{}

func (text) Append(dst []byte, _ string, v data.Value) ([]byte, error) {
	return fmt.Append(dst, v.Tree), nil
}
func (text) Decode(_ string, b []byte) (data.Value, error) { return data.Text(string(b)), nil }

// runSink runs a sink on the topic t until stop is called.
func (s site) runSink(k offsetSink) (progress *runner.Progress, stop func()) {
	l := runner.Attempt{
		Port: s.port, Plugin: connect.Plugin{Sink: func(connect.Task) connect.Sink { return k }}, Task: connect.Task{Connector: "sink"},
		Key: text{}, Value: text{}, Topics: []string{"t"}, Epoch: 1, Progress: &runner.Progress{},
		Copied: func(context.Context, []*placement.Topic) bool { return true }, // it applies deletes
	}
	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() { ended <- runner.Run(ctx, l) }()
	clustertest.Await(s, "the sink", func() bool { return l.Progress.Status().Opened })
	return l.Progress, func() {
		cancel()
		s.ok(<-ended)
	}
}

// Goal: the node's readers that wait at offset 0 of an empty copy get every record, and report no loss. A client with that offset from a
// checkpoint learns that records are gone. Method: a consumer, a queue and a stopped sink have offset 0 before the usual log is copied;
// then a Kafka consumer that never resets its offset begins there.
func TestEarlyReaders(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{Kafka: loopback}))
	p := s.create(1).Partition(0)
	consumer := s.consumer("t", client.FromOffset(0))
	queue := s.Client().Queue("t", "q")
	s.ok(queue.Create(s.ctx, client.QueueConfig{}))
	s.ok(s.Client().SetGroupOffsets(s.ctx, runner.Group("sink"), client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "t"}}))
	s.copyUsual(p)

	s.fails("the consumer", errOf(consumer.Poll(s.ctx)), fault.OffsetOutOfRange)
	kafka := s.kafka(kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(0)}}))
	s.fails("the Kafka consumer", kafka.PollFetches(s.ctx).Err(), kerr.OffsetOutOfRange)

	var got []record.Offset
	for len(got) < len(usual) {
		taken, err := queue.Take(s.ctx, 10)
		s.ok(err, queue.Ack(s.ctx, taken...))
		for _, r := range taken {
			got = append(got, r.Offset)
		}
	}
	described, err := queue.Describe(s.ctx, 0)
	s.equal("the queue", []any{got, described.Removed, described.Waiting, err}, []any{usual, 0, 0, nil})

	sink := make(offsetSink, len(usual))
	progress, stop := s.runSink(sink)
	defer stop()
	for _, want := range usual {
		select {
		case got := <-sink:
			s.equal("the sink", got, want)
		case <-s.ctx.Done():
			t.Fatalf("the sink has not got offset %d", want)
		}
	}
	clustertest.Await(t, "no lag", func() bool { return progress.Status().LagRecords == 0 })
	if status := progress.Status(); status.Degraded.Any() || len(status.Warnings) > 0 {
		t.Errorf("the sink reports %+v, %q", status.Degraded, status.Warnings)
	}
}

// Goal: a new sink warns if a copy that has grown may have a row whose tombstone has expired in the other cluster. Method: the first
// record of the added partition is missing, except in the control.
func TestSinkOfGrownCopy(t *testing.T) {
	for _, offset := range []record.Offset{0, 1} {
		t.Run(fmt.Sprint(offset), func(t *testing.T) {
			s := on(t, clustertest.Start(t, cluster.Config{}))
			s.ok(s.copy(s.create(1, "cleanup.policy=compact").Partition(0), 0, s.batch(0)))
			s.ok(s.logs.Reshape(s.ctx, s.topic(), 2, nil))
			added := s.topic().Partition(1)
			s.attach(added)
			s.ok(s.copy(added, 0, s.batch(offset)))
			sink := make(offsetSink, 2)
			progress, stop := s.runSink(sink)
			clustertest.Await(t, "both records", func() bool { return len(sink) == 2 })
			warns := func() bool {
				return strings.Contains(fmt.Sprint(progress.Status().Warnings), "another partition still has")
			}
			if offset > 0 {
				clustertest.Await(t, "the warning", warns)
			}
			stop()
			s.equal("the warning", warns(), offset > 0)
		})
	}
}

// result is the rows and the notes of a query.
type result struct {
	statements.Header
	rows [][]string
}

func (r *result) Begin(h statements.Header) error {
	r.Header = h
	return nil
}

func (r *result) Row(values row.Row, _ bool) error {
	var texts []string
	for i, c := range r.Columns {
		texts = append(texts, string(row.AppendJSON(nil, c.Type, values[i])))
	}
	r.rows = append(r.rows, texts)
	return nil
}

func (*result) Flush() error { return nil }

func (s site) query(text string) string {
	s.Helper()
	var r result
	s.ok(errOf(s.SQL().Query(s.ctx, statements.Request{Text: postgres + text}, &r)))
	return fmt.Sprint(r.rows, r.Notes)
}

// Goal: SQL reads a copy, and a view warns that its table lacks what the other cluster had deleted, even if it began before the copy.
// Method: views of a stream and a table over the empty topic; then the usual log.
func TestViews(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{SQL: &statements.Config{}}))
	p := s.create(1).Partition(0)
	s.ok(s.sql(postgres + `CREATE STREAM s (n BIGINT) WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = 'JSON');
		CREATE TABLE t (k text PRIMARY KEY, n BIGINT) WITH (KAFKA_TOPIC = 't', KEY_FORMAT = 'KAFKA', VALUE_FORMAT = 'JSON');
		CREATE MATERIALIZED VIEW events AS SELECT count(*) AS c, max(n) AS m FROM s;
		CREATE MATERIALIZED VIEW keyed AS SELECT count(*) AS c, max(n) AS m FROM t; FLUSH`))
	s.copyUsual(p)
	s.ok(s.sql("FLUSH"))
	want := fmt.Sprintf("[5 %d]", far+1)
	for query, warns := range map[string]bool{"count(*), max(n) FROM s": false, "* FROM events": false, "* FROM keyed": true} {
		if got := s.query("SELECT " + query); !strings.Contains(got, want) || strings.Contains(got, "missed records") != warns {
			t.Errorf("%s: %s", query, got)
		}
	}
}

// Goal: tiered storage and backups keep the offsets of a copy. A restored cluster goes on mirroring it, and under another name it is an
// ordinary topic. Method: the usual log is tiered by a client's setting, released, backed up, and restored in both ways.
func TestTieringAndRestore(t *testing.T) { synctest.Test(t, tierAndRestore) }

func tierAndRestore(t *testing.T) {
	backups := t.TempDir()
	s := on(t, clustertest.Start(t, cluster.Config{ObjectStore: cluster.ObjectStore{URL: t.TempDir()}, Backup: backup.Config{URL: backups}}))
	p := s.create(1, "segment.ms=1000").Partition(0)
	tiered := map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}
	s.ok(s.Client().AlterConfigs(s.ctx, client.ConfigChange{Topic: "t", Set: tiered}))
	s.copyUsual(p)
	clustertest.Eventually(t, func() error {
		logs, err := s.Client().DescribeLogs(s.ctx, "t")
		if err == nil && (logs[0].Tiering == nil || logs[0].Tiering.LocalStart != end) {
			err = fmt.Errorf("not released: %+v", logs[0].Tiering)
		}
		return err
	})
	s.expectUsual("t")
	s.ok(errOf(s.Backup(s.ctx, backup.Options{})))

	s.ok(errOf(s.RestoreTopic(s.ctx, backup.TopicOptions{Topic: "t", As: "u"})))
	s.expectUsual("u")
	at, err := s.produce("u")
	s.equal("a record in the restored topic", []any{at, err}, []any{end, nil})

	o := backup.RestoreOptions{DataDir: filepath.Join(t.TempDir(), "data"), Source: backup.Source{Local: true}}
	s.ok(errOf(cluster.BackupStore{URL: backups}.Restore(s.ctx, o)))
	restored := on(t, clustertest.Start(t, cluster.Config{DataDir: o.DataDir}))
	restored.expectUsual("t")
	restored.readOnly("the restored cluster", errOf(restored.produce("t")))
	restored.ok(restored.copy(p, restored.attach(p).End, s.batch(end+7)))
}

// Goal: the copied offsets of a group are restored as its own if their topic is no longer mirrored. Method: restore the topic
// under another name.
func TestRestoreCopiedOffsets(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{Backup: backup.Config{URL: t.TempDir()}}))
	p := s.create(1).Partition(0)
	s.copyUsual(p)
	groups := runner.MirrorCluster(runner.Attempt{Port: s.port, Task: connect.Task{Connector: "old"}}).(mirror.Provider).MirrorTarget().Groups
	s.ok(groups.Copy(s.ctx, []mirror.GroupCopy{{Name: "g", Offsets: []mirror.OffsetCopy{{Partition: p, Offset: far, Seen: -1}}}})...)
	s.ok(errOf(s.Backup(s.ctx, backup.Options{})))
	s.ok(errOf(s.RestoreTopic(s.ctx, backup.TopicOptions{Topic: "t", As: "u", Groups: true})))

	got, err := broker.Await(s.ctx, func(done func(broker.Committed)) {
		s.port.Committed(broker.CommittedQuery{Group: "g", Deadline: time.Now().Add(limit)}, done)
	})
	s.ok(err, got.Err)
	found := map[string][]any{}
	for _, o := range got.Offsets {
		found[o.Topic] = []any{o.Offset, o.Copied}
	}
	s.equal("the offsets", found, map[string][]any{"t": {far, true}, "u": {far, false}})
}

// Goal: compaction goes over a copy's gaps and empty batches. Method: the usual log, a newer record of its first key, and an hour of fake
// time.
func TestCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := clustertest.Start(t, cluster.Config{})
		s := on(t, node)
		p := s.create(1, "cleanup.policy=compact", "max.compaction.lag.ms=1000").Partition(0)
		s.copyUsual(p)
		var b record.Builder
		s.ok(b.Append(&record.Record{Key: fmt.Append(nil, first), Value: []byte("newer")}))
		newer := record.Batch(b.Frame())
		newer.SetBaseOffset(end)
		s.ok(s.copy(p, end, newer, s.gapUpTo(end+9)))
		<-time.After(time.Hour)

		s = on(t, node)
		records, err := s.consumer("t", client.FromEarliest()).Poll(s.ctx)
		s.ok(err)
		var left []record.Offset
		for _, r := range records {
			left = append(left, r.Offset)
		}
		s.equal("the records", left, append(slices.Clone(usual[1:]), end))
		s.equal("the trailing gap", s.poll(s.consumer("t", client.FromOffset(end+1))), "[]")
		s.equal("the end", s.attach(p).End, end+9)
	})
}

// Goal: a sink that continues at an offset from the other cluster warns if compaction has removed a record there that it had not read.
// Method: offset 1 is missing, and the control has passed it.
func TestMovedSinkMissesTombstone(t *testing.T) {
	for _, offset := range []record.Offset{1, 2} {
		t.Run(fmt.Sprint(offset), func(t *testing.T) {
			s := on(t, clustertest.Start(t, cluster.Config{}))
			p := s.create(1, "cleanup.policy=compact").Partition(0)
			s.ok(s.copy(p, 0, s.batch(0)))
			s.ok(s.copy(p, 1, s.batch(2)))
			at := client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "t"}, Offset: offset}
			s.ok(s.Client().SetGroupOffsets(s.ctx, runner.Group("sink"), at))
			sink := make(offsetSink, 1)
			progress, stop := s.runSink(sink)
			clustertest.Await(t, "the last record", func() bool { return len(sink) == 1 })
			warns := func() bool {
				return strings.Contains(fmt.Sprint(progress.Status().Warnings), "may have removed tombstones")
			}
			if offset == 1 {
				clustertest.Await(t, "the warning", warns)
			}
			stop()
			s.equal("the warning", warns(), offset == 1)
		})
	}
}
