//go:build integration

package foreign

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Goal: kafka-reassign-partitions.sh, kafka-leader-election.sh and kafka-transactions.sh work on three nodes. Method: the tools of 4.4; a
// partition of 12 MB is moved under a throttle, which is cancelled, and then again; another gets a new order.
func TestAdminTools(t *testing.T) {
	t.Parallel()
	java, dir, w := javaSource("tools", "4.4.0", "Tools.java")(t, nil), t.TempDir(), harness.StartCluster(t)
	file := func(name, format string, args ...any) string {
		if err := os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, format, args...), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	plan := func(topic string, replicas ...int32) string {
		list := strings.ReplaceAll(fmt.Sprint(replicas), " ", ",")
		return " --reassignment-json-file " + file("plan", `{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":%s}]}`, topic, list)
	}
	k, admin := &tools{child: play(t, "tools", java(), nil), address: w.Brokers(), settings: file("settings", "")}, adminOf(t, w.Brokers())
	placed := func(topic string) (leader int32, replicas []int32) {
		topics, _ := admin.ListTopics(withLimit(t), topic) // an error reads as no leader
		return topics[topic].Partitions[0].Leader, topics[topic].Partitions[0].Replicas
	}
	awaitDone := func(plan string) {
		harness.Await(t, limit, func() bool { return strings.Contains(k.run(0, "reassign-partitions --verify"+plan), "is completed") },
			"the move")
	}
	createTopic(t, w.Brokers(), "large", 1)
	writer := kafkaClient(t, w.Brokers(), kgo.DefaultProduceTopic("large"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 120 {
		if err := writer.ProduceSync(withLimit(t), kgo.SliceRecord(make([]byte, 100_000))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	k.run(0, "reassign-partitions --generate --broker-list 1,2,3 --topics-to-move-json-file "+
		file("topics", `{"version":1,"topics":[{"topic":"large"}]}`), "Proposed partition reassignment")
	from, _ := placed("large")
	move := plan("large", from%3+1)
	k.run(0, "reassign-partitions --execute --throttle 10000"+move, "Successfully started")
	k.run(0, "reassign-partitions --list", "large-0", fmt.Sprintf("adding: %d. removing: %d.", from%3+1, from))
	k.run(0, "reassign-partitions --verify"+move, "still in progress")
	k.run(0, "reassign-partitions --cancel"+move, "Successfully cancelled")
	if _, replicas := placed("large"); !slices.Equal(replicas, []int32{from}) {
		t.Errorf("after the cancel it is on %v", replicas)
	}
	k.run(0, "reassign-partitions --execute --throttle 50000000"+move, "Successfully started")
	awaitDone(move)

	if _, err := admin.CreateTopic(withLimit(t), 1, 3, nil, "three"); err != nil {
		t.Fatal(err)
	}
	open := kafkaClient(t, w.Brokers(), kgo.TransactionalID("open"), kgo.DefaultProduceTopic("three"))
	if err := errors.Join(open.BeginTransaction(), open.ProduceSync(withLimit(t), kgo.StringRecord("x")).FirstErr()); err != nil {
		t.Fatal(err)
	}
	_, was := placed("three")
	reorder := plan("three", was[2], was[0], was[1])
	k.run(0, "reassign-partitions --execute"+reorder)
	awaitDone(reorder)
	k.run(0, "leader-election --election-type preferred --all-topic-partitions", "three-0")
	harness.Await(t, limit, func() bool { leader, _ := placed("three"); return leader == was[2] }, "the preferred leader")
	producer, _, _ := open.ProducerID(withLimit(t))
	for id := 1; id <= 3; id++ {
		k.run(0, fmt.Sprint("transactions describe-producers --topic three --partition 0 --broker-id ", id), fmt.Sprint("\n", producer, " "))
		out := k.run(0, fmt.Sprint("transactions find-hanging --max-transaction-timeout 0 --broker-id ", id), "ProducerId")
		if strings.Contains(out, "three") {
			t.Errorf("an open transaction is said to hang:\n%s", out)
		}
	}
	k.stop()
}

// Goal: franz-go reports no ErrDataLoss on a transactional topic with no record missing, as it did before 1.22.3, also on Apache Kafka.
// Method: on both servers a transaction's record and its marker get different leader epochs, and then the epoch changes again.
func TestFalseDataLoss(t *testing.T) {
	t.Parallel()
	t.Run("millstream", func(t *testing.T) {
		dir, address := t.TempDir(), harness.FreeAddress(t)
		s := harness.StartServer(t, dir, "--kafka-listen", address)
		falseDataLoss(t, address, func() {
			s.Kill()
			s = harness.StartServer(t, dir, "--kafka-listen", address)
		})
	})
	t.Run("kafka", func(t *testing.T) {
		s, err := kafkaserver.Launch(kafkaserver.Options{Properties: []string{"broker.session.timeout.ms=6000"}})
		kafkaserver.Require(t, err)
		defer s.Stop()
		if s.Pid() == 0 {
			t.Skip("somebody else's Kafka is not restarted")
		}
		falseDataLoss(t, s.Address, func() { kafkaserver.Require(t, s.Restart()) })
	})
}

func falseDataLoss(t *testing.T, address string, restart func()) {
	createTopic(t, address, "t", 1)
	writer := kafkaClient(t, address, kgo.TransactionalID("w"), kgo.DefaultProduceTopic("t"), kgo.TransactionTimeout(10*time.Minute))
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	must(writer.BeginTransaction(), writer.ProduceSync(withLimit(t), kgo.StringRecord("first")).FirstErr())
	restart()
	must(writer.EndTransaction(withLimit(t), kgo.TryCommit))
	usual := []kgo.Opt{kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100 * time.Millisecond)}
	plain, keeping := kafkaClient(t, address, slices.Clip(usual)...), kafkaClient(t, address, append(usual, kgo.KeepControlRecords())...)
	// read polls until a value comes, and reports whether data was said to be lost.
	read := func(ctx context.Context, c *kgo.Client, want string) (lost bool) {
		for got := ""; got != want; {
			must(ctx.Err())
			f := c.PollFetches(ctx)
			f.EachError(func(_ string, _ int32, err error) { _, is := errors.AsType[*kgo.ErrDataLoss](err); lost = lost || is })
			for _, r := range slices.DeleteFunc(f.Records(), func(r *kgo.Record) bool { return r.Attrs.IsControl() }) {
				got = string(r.Value)
				if got != want {
					t.Fatalf("%q came, want %q", got, want)
				}
			}
		}
		return lost
	}
	read(withLimit(t), plain, "first")
	read(withLimit(t), keeping, "first")
	restart()
	must(kafkaClient(t, address, kgo.DefaultProduceTopic("t")).ProduceSync(withLimit(t), kgo.StringRecord("second")).FirstErr())
	if a, b := read(withLimit(t), plain, "second"), read(withLimit(t), keeping, "second"); a || b {
		t.Errorf("ErrDataLoss with the defaults: %v, with KeepControlRecords: %v", a, b)
	}
}
