//go:build integration

package foreign

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// transacting are the clients whose scripts have the role, by how their names begin.
var transacting = []string{"java-", "confluent-kafka-", "kafkajs-", "aiokafka-"}

// Goal: a client commits and aborts records together with the offset of a group, is fenced by its successor, and reads only what
// was committed. Method: five transactions over three partitions: first, aborted, second and fenced move the offset to 1, 2, 3
// and 4; the successor writes third. A read_uncommitted consumer is the control: it finds all five.
func TestTransactions(t *testing.T) {
	for _, c := range clients() {
		if !slices.ContainsFunc(transacting, func(name string) bool { return strings.HasPrefix(c.name, name) }) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			run := c.command(t, &c)
			script := playOnOut(t, run, "transact", "first second third", "first aborted second fenced third")
			if got := script.facts("committed"); !slices.Equal(got, []string{"0 3"}) {
				t.Errorf("the group stands at %q", got)
			}
		})
	}
}

// Goal: a transaction whose producer has gone can be found, and be ended from elsewhere. Method: one is committed by a new
// producer that knows only its id and epoch, as Flink's sink does, and one that had been committed is again; one is aborted by
// hand; one is fenced by an administrator.
func TestAbandonedTransactions(t *testing.T) {
	onJava(t, func(t *testing.T, run func(args ...string) *exec.Cmd) {
		t.Parallel()
		script := playOnOut(t, run, "rescue", "resumed twice last", "resumed twice hanging fenced last")
		if got := strings.Join(script.facts("ok"), " "); got != "list resume abort fence" {
			t.Error(got)
		}
	})
}

// Goal: kcat writes its input as one transaction, and reads committed records only, also after kill -9 and restart. Method: an
// aborted transaction of franz-go stands between two of kcat; a read_uncommitted consumer must find it.
func TestKcatTransactions(t *testing.T) {
	library(t) // kcat needs none, but runs with the other clients
	t.Parallel()
	kcat, dir, ctx := harness.Kcat(t), t.TempDir(), withLimit(t)
	s := harness.StartServer(t, dir, "--topics-auto-create")
	produce := func(text string) {
		cmd := exec.CommandContext(ctx, kcat, "-b", s.Kafka(), "-P", "-t", "out", "-X", "transactional.id=kcat")
		cmd.Stdin = strings.NewReader(text)
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "successfully committed") {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	produce("a\nb\n")
	other := kafkaClient(t, s.Kafka(), kgo.TransactionalID("other"), kgo.DefaultProduceTopic("out"))
	if err := errors.Join(other.BeginTransaction(), other.ProduceSync(ctx, kgo.StringRecord("aborted")).FirstErr(),
		other.EndTransaction(ctx, kgo.TryAbort)); err != nil {
		t.Fatal(err)
	}
	other.Close()
	produce("c\nd\n")
	s.Kill()
	s = harness.StartServer(t, dir)
	for level, want := range map[string]string{"read_committed": "a\nb\nc\nd\n", "read_uncommitted": "a\nb\naborted\nc\nd\n"} {
		read := exec.CommandContext(ctx, kcat, "-b", s.Kafka(), "-C", "-t", "out", "-o", "beginning", "-q",
			"-c", strconv.Itoa(strings.Count(want, "\n")), "-X", "isolation.level="+level)
		if got, err := read.Output(); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", level, got, err)
		}
	}
	s.Stop()
}

// playOnOut has a script play a role against a new node. In each partition of the topic "out" it must have read the values of
// committed, and those of written must stand there.
func playOnOut(t *testing.T, run func(args ...string) *exec.Cmd, role, committed, written string) *child {
	t.Helper()
	const outs = 3
	s := harness.StartServer(t, t.TempDir(), "--groups-rebalance-delay", "0s")
	createTopic(t, s.Kafka(), "in", 1)
	createTopic(t, s.Kafka(), "out", outs)
	script := play(t, role, run(role, s.Kafka()), nil)
	script.end()
	read, stored := map[string][]string{}, map[string][]string{}
	for _, f := range script.facts("read") {
		words := strings.Fields(f)
		read[words[0]] = append(read[words[0]], words[2])
	}
	all, ctx := kafkaClient(t, s.Kafka(), kgo.ConsumeTopics("out")), withLimit(t)
	for left := outs * len(strings.Fields(written)); left > 0 && ctx.Err() == nil; {
		for _, r := range all.PollFetches(ctx).Records() {
			p := strconv.Itoa(int(r.Partition))
			stored[p] = append(stored[p], string(r.Value))
			left--
		}
	}
	for i := range outs {
		if p := strconv.Itoa(i); strings.Join(read[p], " ") != committed || strings.Join(stored[p], " ") != written {
			t.Errorf("partition %s: the client read %q of %q", p, read[p], stored[p])
		}
	}
	all.Close()
	s.Stop()
	return script
}

func kafkaClient(t *testing.T, addresses string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(addresses, ",")...))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Goal: Kafka Streams with exactly_once_v2 counts every word once, although it dies and the coordinator of its transactions does.
// Method: words keep coming while first the application is killed and then that node; then one word that ends the input of each
// partition. Counts that a read_committed consumer sees only grow, and end at the number written.
func TestStreamsExactlyOnce(t *testing.T) {
	onJava(t, func(t *testing.T, run func(args ...string) *exec.Cmd) {
		t.Parallel()
		w, dir := harness.StartCluster(t), t.TempDir()
		admin := adminOf(t, w.Brokers())
		for topic, n := range map[string]int32{"text": 2, "text-counts": 1} {
			if _, err := admin.CreateTopic(withLimit(t), n, 3, nil, topic); err != nil {
				t.Fatal(err)
			}
		}
		c := &counting{t: t, counts: map[string]int{}, client: kafkaClient(t, w.Brokers(), kgo.DefaultProduceTopic("text"),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics("text-counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))}
		start := func() { c.app = play(t, "application", run("streams", w.Brokers(), "text", dir, "exactly-once"), nil) }
		start()
		c.goOn("at first")
		c.app.kill()
		start()
		c.goOn("in the application's next life")
		ids, err := admin.ListTransactions(withLimit(t), nil, nil)
		if err != nil || len(ids) != 1 {
			t.Fatalf("transactional ids: %v, %v", ids, err)
		}
		at := admin.FindTxnCoordinators(withLimit(t), ids.TransactionalIDs()...).Sorted()[0]
		victim := member(t, w, at.Host, at.Port)
		w.Servers[victim].Kill()
		c.goOn("without the coordinator")
		w.Start(victim)
		c.write("end")
		c.until("to the end", false, func() bool { return c.counts["end"] >= 2 && c.counts["word"] >= c.written })
		if c.counts["end"] != 2 || c.counts["word"] != c.written {
			t.Errorf("%d words and 2 ends were counted as %v", c.written, c.counts)
		}
		c.app.stop()
	})
}

// counting writes words to an application that counts them, and reads its counts.
type counting struct {
	t       *testing.T
	client  *kgo.Client
	app     *child
	written int
	counts  map[string]int
}

// write puts a word into both partitions.
func (c *counting) write(word string) {
	c.t.Helper()
	records := []*kgo.Record{{Value: []byte(word)}, {Value: []byte(word), Partition: 1}}
	if err := c.client.ProduceSync(withLimit(c.t), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// goOn writes until words that are not yet written have been counted.
func (c *counting) goOn(when string) {
	c.t.Helper()
	goal := c.written + 100
	c.until(when, true, func() bool { return c.counts["word"] >= goal })
}

func (c *counting) until(when string, writing bool, fact func() bool) {
	c.t.Helper()
	for ctx := withLimit(c.t); !fact(); {
		if ctx.Err() != nil || !c.app.running() {
			c.t.Fatalf("%d words were counted as %v %s\n%s", c.written, c.counts, when, c.app.log())
		}
		if writing {
			c.write("word")
			c.written += 2
		}
		poll, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		for _, r := range c.client.PollFetches(poll).Records() {
			if err := c.take(string(r.Key), string(r.Value)); err != nil {
				c.t.Fatalf("%s: %v", when, err)
			}
		}
		cancel()
	}
}

// take notes a count, and says why it cannot be one of words that were counted once.
func (c *counting) take(word, count string) error {
	n, err := strconv.Atoi(count)
	if err != nil || n <= c.counts[word] || n > c.written {
		return fmt.Errorf("%q is counted as %q behind %d, of %d words", word, count, c.counts[word], c.written)
	}
	c.counts[word] = n
	return nil
}

// Goal: counts of words that were counted again are found. Method: one that goes back, one that repeats, one too many.
func TestCountingFindsFaults(t *testing.T) {
	for count, sound := range map[string]bool{"6": true, "10": true, "4": false, "5": false, "11": false} {
		c := &counting{written: 10, counts: map[string]int{"word": 5}}
		if err := c.take("word", count); (err == nil) != sound {
			t.Errorf("%s: %v", count, err)
		}
	}
}
