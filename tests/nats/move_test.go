//go:build integration

package nats

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// sourceVariable makes the test binary a nats-server that can be killed. It has the address and the directory.
const sourceVariable = "MILLSTREAM_TEST_NATS_SERVER"

// onlyReads is what docs/connect/connectors/nats-mirror.md gives the mirror's user.
var onlyReads = &natsd.Permissions{
	Subscribe: &natsd.SubjectPermission{Allow: []string{"_INBOX.>"}},
	Publish: &natsd.SubjectPermission{
		Allow: []string{"$JS.API.STREAM.NAMES", "$JS.API.STREAM.INFO.*", "$JS.API.STREAM.MSG.GET.*", "$JS.API.CONSUMER.LIST.*"},
	},
}

func init() {
	address, dir, isSource := strings.Cut(os.Getenv(sourceVariable), " ")
	if !isSource {
		return
	}
	s, err := natsd.NewServer(&natsd.Options{
		Host: "127.0.0.1", Port: int(netip.MustParseAddrPort(address).Port()), NoLog: true, JetStream: true, StoreDir: dir,
		Users: []*natsd.User{{Username: "app", Password: "app"}, {Username: "mover", Password: "secret-word", Permissions: onlyReads}},
	})
	if err != nil {
		panic(err)
	}
	s.Start()
	s.ReadyForConnections(limit)
	if conn, err := nats.Connect("", nats.InProcessServer(s), nats.UserInfo("app", "app")); err == nil {
		_, _ = conn.Subscribe("clients", func(m *nats.Msg) { _ = m.Respond([]byte(strconv.Itoa(s.NumClients()))) })
	}
	_, _ = os.Stdin.Read(make([]byte, 1)) // until the test is gone
	os.Exit(0)
}

// move is a nats-server, and nodes with the mirror "old" of it.
type move struct {
	*testing.T
	nodes       *nodes
	there, here *reader

	address, dir string
	source       *exec.Cmd
}

func newMove(t *testing.T, n int) *move {
	m := &move{T: t, nodes: newNodes(t, n), address: harness.FreeAddress(t), dir: t.TempDir()}
	m.startSource()
	t.Cleanup(m.killSource)
	if err := m.nodes.found(); err != nil {
		t.Fatal(err)
	}
	m.there = connected(t, m.address, nats.UserInfo("app", "app"), nats.RetryOnFailedConnect(true))
	m.here = connected(t, m.nodes.addresses[n-1], nats.IgnoreDiscoveredServers())
	m.there.until("the source is up", m.there.conn.IsConnected)
	return m
}

func (m *move) startSource() {
	m.source = exec.Command(os.Args[0])
	m.source.Env = []string{sourceVariable + "=" + m.address + " " + m.dir}
	if _, err := m.source.StdinPipe(); err != nil || m.source.Start() != nil {
		m.Fatal("nats-server does not start")
	}
}

func (m *move) killSource() {
	_ = m.source.Process.Kill()
	_ = m.source.Wait()
}

// try runs `millstream WORDS` at the first node.
func (m *move) try(words ...string) (output string, code int) {
	flag := []string{"--http", m.nodes.servers[0].HTTP()}
	if words[0] == "consume" {
		flag = []string{"--addr", m.nodes.servers[0].GRPC()}
	}
	cmd := exec.CommandContext(m.Context(), harness.Binary(m), slices.Concat(words, flag)...)
	cmd.Env = []string{"HOME=" + m.dir}
	out, _ := cmd.CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), cmd.ProcessState.ExitCode()
}

// says checks the exit code of a command, and that it prints some texts.
func (m *move) says(code int, command string, texts ...string) string {
	m.Helper()
	out, got := m.try(strings.Fields(command)...)
	if got != code || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		m.Fatalf("%s: got %d, want %d and %q:\n%s", command, got, code, texts, out)
	}
	return out
}

func (m *move) add(more string) string {
	return "mirror add old --from nats://" + m.address + " username=mover password=secret-word refresh.interval.ms=200 " + more
}

func (m *move) awaitStatus(texts ...string) {
	m.Helper()
	var out string
	defer func() {
		if m.Failed() {
			m.Log(out)
		}
	}()
	m.here.until("the status has "+strings.Join(texts, ", "), func() bool {
		out, _ = m.try("mirror", "status", "old", "--all")
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
	})
}

// pause returns when the source has no connection but the test's.
func (m *move) pause() {
	m.says(0, "mirror pause old")
	m.there.until("the tasks have ended", func() bool {
		clients, err := m.there.conn.Request("clients", nil, time.Second)
		return err == nil && string(clients.Data) == "2" // with the one that responds
	})
}

func (m *move) awaitCopy(name string) {
	m.Helper()
	m.here.until("stream "+name+" is copied", func() bool {
		return m.here.state(m.here.named(name)).LastSeq == m.there.state(m.there.named(name)).LastSeq
	})
}

func onOneAndThree(t *testing.T, test func(*testing.T, int)) {
	for _, n := range []int{1, 3} {
		t.Run(strconv.Itoa(n), func(t *testing.T) { test(t, n) })
	}
}

// Goal: after the runbook, clients cannot tell the copies from their originals, and go on where they were. Method: streams of every kind,
// of which the source removes more after they were copied and while the mirror is paused.
func TestMoveEveryKind(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, n int) {
		m := newMove(t, n)
		m.there.fill()
		before := m.there.contents("work")
		m.says(0, m.add("--dry-run"), "OBJ_files", "6 consumers", "schedules fire here")
		seen := m.here.subscribe("seen.>", "")
		m.says(0, m.add("--tasks 2"))
		m.says(0, "mirror status old --wait 2m", "following", m.address)
		m.says(0, "mirror verify old", "all are equal")
		m.here.sameAs(m.there, everyKind...)
		m.here.equal("the source after it was read", difference(before, m.there.contents("work")), "")
		if _, err := m.here.js.Publish(t.Context(), "orders.eu", nil); err == nil || !strings.Contains(err.Error(), "mirror promote old") {
			t.Errorf("a publish to the copy: %v", err)
		}
		m.says(0, "consume KV_settings -o start --exit-at-end", "299")
		m.readsByKafkaAndSQL()
		m.says(1, "mirror promote old --reverse", "no way back")

		m.there.take("work", "worker", 6)
		m.pause()
		m.there.ok(m.there.named("orders").DeleteMsg(t.Context(), 1500))
		m.here.equal("the consumer there", m.there.take("orders", "shipping", 1, 1016), []uint64{1016})
		m.says(0, "mirror resume old")
		m.there.sendMany("work.b", 9) // with the acknowledged ones, the copy has more than max_msgs
		m.says(0, "mirror promote old", "consumer shipping of stream orders had unacknowledged messages (2), so it repeats from sequence 1014")
		m.here.sameAs(m.there, everyKind...)
		republished, _, _ := seen.Pending()
		m.here.equal("republished copies", republished, 0)
		m.here.ok(seen.Unsubscribe())
		m.here.equal("the consumer here", m.here.take("orders", "shipping", 2), []uint64{1014, 1015})
		m.here.equal("the work queue", m.here.take("work", "worker", 2), []uint64{2, 11})
		m.here.goesOn(m.there)

		m.says(0, "mirror verify old")
		m.there.send("orders.eu", "forgotten")
		m.awaitStatus("1 offset of topic orders beyond the cut")
		m.says(1, "mirror verify old orders", "sequences 1603 to 1603")
		m.says(0, "mirror rm old", "beyond the cut")
	})
}

// readsByKafkaAndSQL reads the copy of the stream orders, whose first sequence is 1010.
func (m *move) readsByKafkaAndSQL() {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(m.nodes.servers[0].Kafka()), kgo.ConsumeTopics("orders"))
	m.here.ok(err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(m.Context(), limit)
	defer cancel()
	fetches := consumer.PollRecords(ctx, 2)
	m.here.ok(fetches.Err())
	first := fetches.Records()[0]
	m.here.equal("the first record", []any{first.Offset, string(first.Key), string(first.Value)}, "[1009 eu 11]")
	const query = "CREATE STREAM o (region VARCHAR KEY, n VARCHAR) WITH (kafka_topic='work', value_format='KAFKA'); SELECT count(*) FROM o;"
	if out, code := m.try("sql", "-e", query); code != 0 || !strings.Contains(out, " 7") {
		m.Fatal(out)
	}
}

// Goal: the promotion alone removes what the source has removed, and moves the consumers. Method: a mirror that is paused for good.
// The difference before the promotion is the control.
func TestMoveComparesAtPromotion(t *testing.T) {
	m := newMove(t, 1)
	s := m.there.newStream(jetstream.StreamConfig{Name: "s"})
	m.there.durable("s", jetstream.ConsumerConfig{Durable: "c"})
	m.there.durable("s", jetstream.ConsumerConfig{Durable: "gone"})
	m.there.durable("s", jetstream.ConsumerConfig{Durable: "early"})
	m.there.sendMany("s.a", 20)
	m.there.sendMany("s.b", 5)
	m.says(0, m.add("refresh.interval.ms=600000"))
	m.says(0, "mirror status old --wait 2m", "3 consumers")
	m.pause()
	m.there.take("s", "c", 3)
	m.there.take("s", "early", 3)
	m.here.take("s", "early", 1)
	m.there.ok(s.DeleteConsumer(t.Context(), "gone"))
	m.there.ok(s.DeleteMsg(t.Context(), 4))
	m.there.ok(s.Purge(t.Context(), jetstream.WithPurgeSubject("s.b")))
	if difference(m.there.contents("s"), m.here.contents("s")) == "" {
		t.Fatal("the control is not found")
	}
	m.says(0, "mirror promote old", "consumer early of stream s has delivered up to sequence 1 here")
	m.here.sameAs(m.there, "s")
	m.nodes.servers[0].Kill()
	m.here.ok(m.nodes.start(0))
	m.here.sameAs(m.there, "s")
	m.here.equal("the consumers", slices.Concat(m.here.take("s", "c", 1), m.here.take("s", "early", 1)), []uint64{5, 2})
}

// Goal: what cannot be copied stops its stream or is a warning, and keeps a promotion from succeeding. Method: a stream for each cause.
func TestMoveFailures(t *testing.T) {
	m := newMove(t, 1)
	for _, name := range []string{"recreated", "trimmed", "deleted", "wild", "taken", "lacking"} {
		m.there.newStream(jetstream.StreamConfig{Name: name})
		m.there.sendMany(name+".a", 3)
	}
	m.there.newStream(jetstream.StreamConfig{Name: "naïve"})
	m.here.newStream(jetstream.StreamConfig{Name: "taken"})
	m.says(1, strings.Replace(m.add(""), "secret-word", "wrong", 1), "uthorization")
	m.says(7, m.add("--dry-run"), "stream taken: another topic", "stream naïve: this cluster rejects")
	m.says(7, m.add(""))
	m.awaitStatus("5 following")
	m.here.ok(m.here.named("lacking").SecureDeleteMsg(t.Context(), 2))
	m.says(1, "mirror verify old lacking", "sequence 2 differs or is missing")
	m.says(1, "mirror promote old lacking", "lacks the message with sequence 2")

	m.pause()
	m.there.ok(m.there.js.DeleteStream(t.Context(), "recreated"))
	m.there.ok(m.there.js.DeleteStream(t.Context(), "deleted"))
	m.there.newStream(jetstream.StreamConfig{Name: "recreated"})
	m.there.sendMany("recreated.a", 9)
	m.there.sendMany("trimmed.a", 7)
	m.there.ok(m.there.named("trimmed").Purge(t.Context(), jetstream.WithPurgeKeep(2)))
	m.there.send("wild.*", "")
	m.there.send("wild.a", "")
	m.says(0, "mirror resume old")
	m.awaitStatus("has been recreated", "deleted 5 offsets of topic trimmed", "no such stream", "message 4 has a subject with a wildcard")
	m.here.equal("the copy of a recreated stream", m.here.state(m.here.named("recreated")).LastSeq, 3)
	m.says(1, "mirror promote old recreated", "has been recreated")
	m.says(1, "mirror promote old wild --wait 1s", "up to sequence 3 of 5")

	m.there.ok(m.there.named("wild").DeleteMsg(t.Context(), 4))
	m.here.ok(m.here.js.DeleteStream(t.Context(), "recreated"))
	m.says(0, "mirror promote old wild trimmed", "lacks 5 offsets")
	m.awaitCopy("recreated")
	m.here.sameAs(m.there, "wild", "trimmed", "recreated")
	m.killSource()
	m.says(0, "mirror promote old --force", "the source does not respond")
	m.here.equal("after a forced promotion", m.here.send("deleted.a", ""), 4)
}

// Goal: max_bytes removes nothing at the promotion. Method: a full work queue in memory, whose bytes nats-server counts differently.
func TestMoveFullStreamInMemory(t *testing.T) {
	m := newMove(t, 1)
	c := jetstream.StreamConfig{Name: "s", Storage: jetstream.MemoryStorage, Retention: jetstream.WorkQueuePolicy, MaxBytes: 1000}
	c = m.there.newStream(c).CachedInfo().Config
	m.there.sendMany("s.a", 100)
	m.says(0, m.add(""))
	m.says(0, "mirror status old --wait 2m")
	m.says(1, "mirror promote old --wait 1s", "max_bytes would remove")
	c.MaxBytes = 2000
	_, err := m.there.js.UpdateStream(t.Context(), c)
	m.there.ok(err)
	m.says(0, "mirror promote old")
	m.here.sameAs(m.there, "s")
}

// Goal: a source that has lost its last messages and has got others is noticed. Method: its directory goes back to an earlier copy.
func TestMoveSourceLosesItsEnd(t *testing.T) {
	m := newMove(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "s"})
	m.there.sendMany("s.a", 5)
	m.killSource()
	earlier := t.TempDir() + "/copy"
	m.here.ok(os.CopyFS(earlier, os.DirFS(m.dir)))
	m.startSource()
	m.there.named("s")
	m.there.sendMany("s.lost", 5)
	m.says(0, m.add(""))
	m.awaitCopy("s")
	m.pause()
	m.killSource()
	m.dir = earlier
	m.startSource()
	m.there.named("s")
	m.there.sendMany("s.other", 8)
	m.says(0, "mirror resume old")
	m.awaitStatus("another message at sequence 6")
	m.says(1, "mirror promote old", "another message at sequence 6")
}

// Goal: kills of the nodes and of the source lose, repeat and change nothing. Method: a stream, a work queue and a bucket are written
// throughout, and compared after the promotion.
func TestMoveUnderKills(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, n int) {
		m := newMove(t, n)
		m.there.newStream(jetstream.StreamConfig{Name: "s"})
		m.there.newStream(jetstream.StreamConfig{Name: "work", Retention: jetstream.WorkQueuePolicy})
		worker := m.there.durable("work", jetstream.ConsumerConfig{Durable: "c", AckWait: time.Hour})
		_, err := m.there.js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "b"})
		m.there.ok(err)
		m.says(0, m.add(""))
		writing, stop := context.WithCancel(t.Context())
		var writer sync.WaitGroup
		defer writer.Wait()
		defer stop()
		writer.Go(func() {
			tick := time.NewTicker(10 * time.Millisecond)
			defer tick.Stop()
			for i := 0; writing.Err() == nil; i++ {
				for _, subject := range []string{"s.a", "work.a", fmt.Sprint("$KV.b.k", i*i%101)} {
					_, _ = m.there.conn.Request(subject, []byte(strconv.Itoa(i)), time.Second) // the source is the truth, whatever it has got
				}
				if job, err := worker.Next(jetstream.FetchMaxWait(time.Second)); err == nil && i%10 != 0 {
					_ = job.Ack()
				}
				<-tick.C
			}
		})
		for round := range 4 {
			goal := m.there.state(m.there.named("s")).LastSeq + 30
			m.here.until("more is copied", func() bool { return m.here.named("s").CachedInfo().State.LastSeq > goal })
			if round%2 == 0 {
				m.killSource()
				m.startSource()
			} else {
				m.nodes.servers[round/2%n].Kill()
				m.here.ok(m.nodes.start(round / 2 % n))
			}
		}
		m.says(1, "mirror promote old --wait 1s", "stop its publishers")
		stop()
		writer.Wait()
		m.says(0, "mirror promote old --wait 2m")
		m.here.sameAs(m.there, "s", "work", "KV_b")
	})
}

// Goal: a replicated source is copied across changes of its leader, and a consumer that has acknowledged nothing begins where it did.
// Method: three nats-servers whose stream steps down during the backfill, which a rate slows.
func TestMoveFromCluster(t *testing.T) {
	addresses := startNATSServers(t, 3)
	m := &move{T: t, address: strings.Join(addresses, ",nats://"), dir: t.TempDir(), there: connected(t, addresses[0])}
	m.nodes, m.here = newCluster(t, 1)
	m.there.newStream(jetstream.StreamConfig{Name: "s", Replicas: 3})
	m.there.sendMany("s.a", 5000)
	fromNow := jetstream.ConsumerConfig{Durable: "new", DeliverPolicy: jetstream.DeliverNewPolicy, AckWait: time.Hour, Replicas: 1}
	m.there.until("the consumer begins at the end", func() bool { // nats-server begins at that of its own replica, which may lag
		c, err := m.there.js.CreateConsumer(t.Context(), "s", fromNow)
		if m.there.ok(err); c.CachedInfo().Delivered.Stream == 5000 {
			return true
		}
		m.there.ok(m.there.js.DeleteConsumer(t.Context(), "s", "new"))
		return false
	})
	m.there.durable("s", jetstream.ConsumerConfig{Durable: "all"})
	m.there.sendMany("s.b", 2)
	m.there.take("s", "new", 1, 5001)
	m.there.take("s", "all", 3)
	m.says(0, "mirror add old --rate 16KiB refresh.interval.ms=200 --from nats://"+m.address)
	m.here.until("the copy has begun", func() bool { return m.here.named("s").CachedInfo().State.Msgs > 0 })
	m.there.api("STREAM.LEADER.STEPDOWN.s", "", `"success":true`)
	m.says(0, "mirror promote old --wait 2m")
	m.here.sameAs(m.there, "s")
	m.here.equal("the consumers", slices.Concat(m.here.take("s", "new", 1), m.here.take("s", "all", 1)), []uint64{5001, 4})
}
