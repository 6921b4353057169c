//go:build integration && linux

package mirror

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a mirror copies stored and live records, keeps its topics read-only, and is promoted. Method: one topic, with default settings.
func TestCopy(t *testing.T) {
	w := newWorld(t)
	topic := w.topic("orders")
	plan := parse[mirror.Plan](w.nodes, 0, w.addCommand(append(w.kafka.readOnly(), "--dry-run")...)...)
	if len(plan.Topics) != 1 || plan.Topics[0].Offsets != 10*partitions || plan.Topics[0].Bytes <= 0 {
		t.Errorf("the plan is %+v", plan)
	}
	if _, err := w.trySpans(topic); err == nil {
		t.Error("the dry run has created the topic")
	}
	w.add()
	w.awaitEqual(w.source, topic)
	w.follows(topic)
	w.awaitHealthy()
	w.run("mirror", "verify", "old")

	w.rejectsWrites(topic)
	check(t, lacks(fmt.Sprint(w.trim(topic, 1)), "POLICY_VIOLATION"))
	w.refuses("read-only", "topic", "add-partitions", topic, "1", "--yes")
	w.awaitEqual(w.source, topic)

	check(t, differ("the cut", w.promote()[topic].Cut, w.source.ends(topic)))
	w.write(1, topic)
	check(t, differ("the ends", w.ends(topic), []int64{16, 16, 16}))
}

const highStart = 1<<31 + 1<<30

// shapes are topics with every kind of log that Kafka has.
type shapes struct {
	*world
	codecs, compacted, transactional, trimmed, stamped, high string
}

func (s shapes) all() []string {
	return []string{s.compacted, s.codecs, s.transactional, s.trimmed, s.stamped, s.high}
}

func newShapes(w *world) shapes {
	for p := range int32(partitions) { // the last partition passes 2³² during the test
		check(w.t, w.kafka.Plant(w.prefix+"high", p, []int64{highStart, 1<<31 - 12, 1<<32 - 12}[p], nil))
	}
	s := shapes{
		world: w, codecs: w.topic("codecs"), transactional: w.topic("transactional"), trimmed: w.topic("trimmed"), high: w.topic("high"),
		compacted: w.topic("compacted", eagerCompaction...), stamped: w.topic("stamped", "message.timestamp.type=LogAppendTime"),
	}
	check(w.t, differ("the planted start", w.source.spans(s.high)[0].start, highStart))
	s.grow()
	check(w.t, w.source.trim(s.trimmed, 7)) // inside a batch
	s.compact(s.compacted, func(left []printed) bool { return left[0].Offset == 1 && left[2].Offset == 5 })
	w.source.alter(s.compacted, "min.compaction.lag.ms", "2592000000") // from now on neither side compacts, so that they stay comparable
	return s
}

var eagerCompaction = []string{"cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0.01"}

// compact writes the first key of each partition again, until Kafka has cleaned the topic as far as wanted.
func (w *world) compact(topic string, isDone func(left []printed) bool) {
	w.t.Helper()
	eventually(w.t, func() error {
		if isDone(w.source.print(topic)) {
			return nil
		}
		w.source.write(1, topic)
		return errors.New("the topic is not compacted")
	})
}

// grow adds records to each topic.
func (s shapes) grow() {
	s.t.Helper()
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		batch := records(s.codecs, 30)
		batch[3].Key, batch[4].Value, batch[5].Value = nil, nil, []byte{}
		s.source.produce(slices.Concat(batch, records(s.stamped, 5)), kgo.ProducerBatchCompression(codec))
	}
	some := records(s.compacted, 5)
	some[len(some)-1].Value = nil
	s.source.produce(some[3*partitions:]) // keys 3 and 4, so that compaction leaves a gap inside the first batch
	s.source.write(5, s.trimmed, s.high)

	committed, aborted := s.source.begin(records(s.transactional, 4)), s.source.begin(records(s.transactional, 3))
	s.source.write(2, s.transactional)
	committed(kgo.TryCommit)
	aborted(kgo.TryAbort)
	s.source.begin(records(s.transactional, 3))(kgo.TryAbort) // the log ends with a gap
	s.source.awaitSettled(s.transactional)
}

// Goal: kcat prints the same on both sides for every kind of log, also from the object store and after a restore. Method: the topics of
// shapes, which grow at each stage.
func TestCopyOfEveryShape(t *testing.T) {
	store, backups := t.TempDir(), t.TempDir()
	options := []string{"--object-store-url", store, "--backup-url", backups}
	s := newShapes(newWorld(t, options...))
	s.add()
	s.awaitEqual(s.source, s.all()...)
	s.grow()
	check(t, s.source.trim(s.trimmed, 12))
	s.awaitEqual(s.source, s.all()...)
	s.awaitHealthy()
	s.run("mirror", "verify", "old")

	t.Log("tiered")
	tiered := s.all()[1:]
	for _, topic := range tiered {
		s.run("topic", "alter", topic, "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1000")
	}
	for _, topic := range tiered {
		s.awaitOnlyRemote(topic)
	}
	s.awaitEqual(s.source, s.all()...)

	t.Log("restored")
	s.run("backup", "create")
	s.grow()
	s.awaitEqual(s.source, s.all()...)
	s.servers[0].Kill()
	data := filepath.Join(t.TempDir(), "restored")
	s.run("backup", "restore", backups, "--data", data, "--object-store-url", store)
	s.nodes = newNodes(t, []*harness.Server{harness.StartServer(t, data, options...)})
	s.awaitProblem("paused")
	s.rejectsWrites(s.codecs)
	s.run("mirror", "resume", "old")
	s.grow()
	s.awaitEqual(s.source, s.all()...)
	s.awaitHealthy()
	s.run("mirror", "verify", "old")

	t.Log("promoted")
	for topic, promoted := range s.promote() {
		check(t, differ("the cut of "+topic, promoted.Cut, s.source.ends(topic)))
		more := records(topic, 1)
		s.produce(more)
		check(t, differ("the first offset after the cut", more[0].Offset, promoted.Cut[0]))
	}
}

func (n *nodes) awaitOnlyRemote(topic string) {
	n.t.Helper()
	eventually(n.t, func() error {
		local, err := n.admin.ListLocalLogStartOffsets(inTime(n.t), topic)
		for p, end := range n.ends(topic) {
			err = errors.Join(err, differ("the local start of "+topic, local[topic][int32(p)].Offset, end))
		}
		return err
	})
}

// Goal: an open transaction holds its partitions and a promotion back, and the status says so. Method: it ends in either way.
func TestCopyOfOpenTransaction(t *testing.T) {
	w := newWorld(t)
	topic := w.topic("orders")
	end := w.source.begin(records(topic, 5))
	w.add()
	for _, how := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		if how == kgo.TryAbort {
			end = w.source.begin(records(topic, 5))
		}
		w.source.write(3, topic)
		w.awaitEqual(w.source, topic)
		w.awaitProblem("open transaction")
		w.refuses("a transaction is open", "mirror", "promote", "old", "--wait", "2s")
		w.rejectsWrites(topic)
		end(how)
		w.source.awaitSettled(topic)
		w.awaitEqual(w.source, topic)
		w.awaitHealthy()
	}
	check(t, differ("the records", len(w.print(topic)), (10+5+3+3)*partitions))
}

// Goal: the tests would notice a mirror that writes to its source. Method: its user tries to, and Kafka must log that.
func TestCopyCheckerOfDenials(t *testing.T) {
	t.Parallel()
	k, prefix := sharedKafka(t), newPrefix()
	topic := newSide(t, k.Address).create(prefix + "orders")
	reader := newSide(t, k.sasl, kgo.SASL(plain.Auth{User: readOnlyUser, Pass: password}.AsMechanism()))
	check(t, lacks(fmt.Sprint(reader.tryProduce(records(topic, 1), kgo.DisableIdempotentWrite())), "AUTHORIZATION_FAILED"))
	check(t, lacks(fmt.Sprint(reader.admin.CommitAllOffsets(inTime(t), prefix+"group", offsetsAt(topic, 0, ""))), "AUTHORIZATION_FAILED"))
	eventually(t, func() error { return lacks(strings.Join(k.denials(prefix), "\n"), "(?i)write", "(?i)read.*group") })
}

// Goal: a group, a view and a sink read a mirrored topic at once, and take its gaps for no loss. Method: it starts above 2³¹ and has
// aborted transactions. Each reader must have exactly the committed records, before and after a promotion.
func TestCopyHasReaders(t *testing.T) {
	files := t.TempDir()
	w := newWorld(t, "--connect-files", files)
	for p := range int32(partitions) {
		check(t, w.kafka.Plant(w.prefix+"orders", p, highStart, nil))
	}
	topic := w.source.create(w.prefix + "orders")
	var all []*kgo.Record
	write := func(to *side) (committed []*kgo.Record) {
		for _, how := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			batch := records(topic, 10)
			for _, r := range batch {
				r.Value = fmt.Appendf(nil, `{"id":%d,"amount":3}`, numbered.Add(1))
			}
			if to.begin(batch)(how); how == kgo.TryCommit {
				committed = batch
			}
		}
		all = append(all, committed...)
		return committed
	}
	allRead := func(latest []*kgo.Record) {
		t.Helper()
		w.consume("billing", latest)
		eventually(t, func() error {
			text, err := os.ReadFile(filepath.Join(files, "orders.jsonl"))
			return errors.Join(err, differ("the sink's file", slices.Sorted(slices.Values(strings.Fields(string(text)))), valuesOf(all)),
				lacks(w.try("sql", "-e", "SELECT n, total FROM totals").text, fmt.Sprintf(`\b%d\D+%d\b`, len(all), 3*len(all))))
		})
	}
	stored := write(w.source)
	w.add()
	w.spans(topic)
	w.run("sql", "-e", fmt.Sprintf(`CREATE STREAM orders (id BIGINT, amount BIGINT) WITH (KAFKA_TOPIC = '%s', VALUE_FORMAT = 'JSON');
		CREATE MATERIALIZED VIEW totals AS SELECT count(*) AS n, sum(amount) AS total FROM orders`, topic))
	sink := filepath.Join(t.TempDir(), "sink.json")
	check(t, os.WriteFile(sink, fmt.Appendf(nil, `{"connector.class":"file-sink","topics":%q,"file":"orders.jsonl"}`, topic), 0o600))
	w.run("connect", "create", sink, "--name", "archive")
	allRead(stored)
	allRead(write(w.source))
	w.promote()
	allRead(write(w.side))
	if health := w.run("cluster", "health"); lacks(health, "(?i)degraded|missed|deleted") == nil {
		t.Errorf("a reader takes a gap for a loss: %s", health)
	}
}
