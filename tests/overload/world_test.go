//go:build integration && linux

package overload

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/tests/harness"
)

// setup is the nodes of a test, and the memory of each in bytes.
type setup struct {
	limit int64
	nodes int
}

// topic is a topic that the nodes have from the start. Record n has the key n, and is in partition n modulo partitions.
type topic struct {
	name                string
	partitions, records int
	value               func(n int) []byte
}

var (
	orders  = topic{name: "orders", partitions: 3} // of the healthy clients
	backlog = topic{"backlog", 32, 96_000, row}    // a fetch with Kafka's default settings gets 32 MiB of it
	journal = topic{"journal", 1, 48_000, row}     // for JetStream, whose streams have one partition
	parcels = topic{"parcels", 1, 32, func(int) []byte { return filler[:800_000] }}
	chores  = topic{"chores", 1, 256, func(int) []byte { return []byte("do") }}
	sink    = topic{name: "sink", partitions: 10} // takes the largest batches
	packed  = topic{name: "packed", partitions: 1}
)

// sinkStream is the JetStream stream that takes the largest messages, and its subject.
const sinkStream = "drain"

// world is the nodes with their data and their healthy clients. It outlives the subtest that has started it, so it is a testing.TB
// with cleanups of its own, and reports to whichever subtest is running.
type world struct {
	testing.TB
	setup
	cleanups []func()
	inCgroup bool

	servers []*harness.Server
	target  *harness.Server // the node that the crowds use
	admin   *client.Client
	healthy *healthy
}

func (w *world) Cleanup(f func()) { w.cleanups = append(w.cleanups, f) }

func (w *world) TempDir() string {
	dir, err := os.MkdirTemp("", "overload-")
	w.ok(err)
	w.Cleanup(func() { _ = os.RemoveAll(dir) }) // what stays is in a temporary place
	return dir
}

func (w *world) close(t *testing.T) {
	w.TB = t
	for _, f := range slices.Backward(w.cleanups) {
		f()
	}
}

func (w *world) ok(err error) {
	if err != nil {
		w.Helper()
		w.Fatal(err)
	}
}

func (w *world) start(t *testing.T) {
	w.TB = t
	if w.nodes == 1 {
		server, err := harness.TryProgram(w, w.command(w.TempDir()))
		w.ok(err)
		w.servers = []*harness.Server{server}
	} else {
		c := harness.NewCluster(w)
		var commands []*exec.Cmd
		for i, dir := range c.Dirs {
			commands = append(commands, w.command(dir, "--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i]))
		}
		c.Program = func(i int, _ string) *exec.Cmd { return commands[i] }
		c.Found()
		w.servers = c.Servers[:]
	}
	w.target = w.servers[0]

	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	var err error
	w.admin, err = remote.Dial(ctx, w.target.GRPC())
	w.ok(err)
	w.Cleanup(func() { _ = w.admin.Close() }) // its node may be dead
	w.createTopics(ctx)
	w.fill(ctx)
	w.healthy = startHealthy(ctx, w)
}

// command is a node within the limit: in a cgroup, or else with the GOMEMLIMIT that `gen k8s` would give it.
func (w *world) command(dir string, options ...string) *exec.Cmd {
	binary := *binaryFlag
	if binary == "" {
		binary = harness.Binary(w)
	}
	words := append([]string{binary, "server", "--data", dir}, options...)
	for _, listener := range []string{"kafka", "grpc", "nats", "nats-websocket", "http", "postgres"} {
		words = append(words, "--"+listener+"-listen", "127.0.0.1:0")
	}
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GOMEMLIMIT=") })
	group, err := newCgroup(w.limit)
	if err != nil {
		w.Logf("the node gets GOMEMLIMIT and no cgroup: %v", err)
	} else {
		w.Cleanup(func() {
			if err := group.remove(); err != nil {
				w.Error(err)
			}
		})
		words, w.inCgroup = group.around(words...), true
	}
	if err != nil || *goMemLimitFlag {
		env = append(env, fmt.Sprint("GOMEMLIMIT=", w.limit/4*3))
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env, cmd.SysProcAttr = env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (w *world) createTopics(ctx context.Context) {
	for _, t := range []topic{orders, backlog, journal, parcels, chores, sink, packed} {
		create := client.NewTopic{Name: t.name, Partitions: t.partitions}
		if t.name == sink.name {
			create.Configs = map[string]string{"max.message.bytes": strconv.Itoa(10 * mib), "retention.bytes": strconv.Itoa(mib)}
		}
		_, err := w.admin.CreateTopic(ctx, create)
		w.ok(err)
	}
	conn, err := nats.Connect(w.target.NATS(), nats.Timeout(patience))
	w.ok(err)
	defer conn.Close()
	js, err := jetstream.New(conn)
	w.ok(err)
	_, err = js.CreateStream(ctx, jetstream.StreamConfig{Name: sinkStream, MaxBytes: 16 * mib})
	w.ok(err)
	_, err = js.CreateStream(ctx, jetstream.StreamConfig{Name: journal.name, Subjects: []string{journal.name + ".>"}})
	w.ok(err)
}

func (w *world) fill(ctx context.Context) {
	produce := func(codec kgo.CompressionCodec, batchBytes int32, records []*kgo.Record) {
		c, err := kgo.NewClient(kgo.SeedBrokers(w.target.Kafka()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchBytes))
		w.ok(err)
		defer c.Close()
		w.ok(c.ProduceSync(ctx, records...).FirstErr())
	}
	for _, t := range []topic{backlog, journal, parcels, chores} {
		records := make([]*kgo.Record, t.records)
		for n := range records {
			records[n] = &kgo.Record{Topic: t.name, Partition: int32(n % t.partitions), Key: []byte(strconv.Itoa(n)), Value: t.value(n)}
		}
		produce(kgo.NoCompression(), 1_000_000, records)
	}
	produce(kgo.ZstdCompression(), 2*inflatedBytes, []*kgo.Record{{Topic: packed.name, Value: make([]byte, inflatedBytes)}})
}
