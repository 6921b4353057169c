package main

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const (
	partitions = 6
	valueBytes = 1000
	megabyte   = 1_000_000
	pollEvery  = 50 * time.Millisecond
	// limit is how long a copy may take.
	limit = 10 * time.Minute
)

// bench is the run of one part. An error ends it.
type bench struct {
	settings
	t      *standalone.TB
	out    *measure.Results
	dir    string
	source *kafkaserver.Server
}

func (b bench) check(err error) {
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b bench) kafkaOptions() kafkaserver.Options {
	return kafkaserver.Options{Version: "4.4.0", Fast: !b.Quick, Dir: b.dir}
}

// repeat ends the processes and clients of each repetition before the next.
func (b bench) repeat(once func(b bench, n int)) {
	for n := range b.Repetitions {
		b.check(standalone.Run(func(t *standalone.TB) error {
			own := b
			own.t = t
			once(own, n)
			return nil
		}))
	}
}

func (b bench) await(ctx context.Context, what string, fact func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !fact() {
		if err := backoff.Sleep(ctx, pollEvery); err != nil {
			b.t.Fatalf("wait for %s: %v", what, err)
		}
	}
}

func (b bench) client(address string, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.MetadataMinAge(pollEvery))...)
	b.check(err)
	b.t.Cleanup(c.Close)
	return c
}

func (b bench) writer(address, topic string) *kafkaload.Writer {
	w, err := kafkaload.NewWriter(address, topic, partitions, valueBytes, kgo.RecordRetries(20), kgo.MetadataMinAge(pollEvery))
	b.check(err)
	b.t.Cleanup(w.Client.Close)
	return w
}

// newTopic creates a topic in the source until the end of the part or the repetition, and fills it.
func (b bench) newTopic(ctx context.Context, name string, records int) string {
	b.check(kafkaload.Create(ctx, b.source.Address, name, partitions, nil))
	admin := kadm.NewClient(b.client(b.source.Address))
	b.t.Cleanup(func() { _, _ = admin.DeleteTopic(context.Background(), name) }) // it only frees the disk
	b.check(b.writer(b.source.Address, name).Write(ctx, int64(records)))
	return name
}

// total sums the end offsets of topics. One that does not exist yet has none.
func total(ctx context.Context, c *kgo.Client, topics ...string) (sum int) {
	ends, _ := kadm.NewClient(c).ListEndOffsets(ctx, topics...)
	ends.Each(func(o kadm.ListedOffset) { sum += int(max(0, o.Offset)) })
	return sum
}

// digests returns a checksum of the offsets, times and values of each partition, for a topic with so many records.
func (b bench) digests(ctx context.Context, address, topic string, records int) []uint32 {
	c := b.client(address, kgo.ConsumeTopics(topic))
	defer c.Close()
	sums := make([]uint32, partitions)
	for records > 0 {
		fetches := c.PollFetches(ctx)
		b.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			sum := crc32.Update(sums[r.Partition], crc32.IEEETable, fmt.Append(nil, r.Offset, r.Timestamp.UnixMilli()))
			sums[r.Partition] = crc32.Update(sum, crc32.IEEETable, r.Value)
			records--
		}
	}
	return sums
}

func (b bench) checkCopy(ctx context.Context, address, topic string, records int) {
	if !slices.Equal(b.digests(ctx, address, topic, records), b.digests(ctx, b.source.Address, topic, records)) {
		b.t.Fatalf("INVALID: the copy of %s differs from its original", topic)
	}
}

// node is a server with default settings.
type node struct {
	*harness.Process
	bench
}

// startNode runs the node behind the words of a wrapper, if there are any.
func (b bench) startNode(wrapper ...string) node {
	data, err := os.MkdirTemp(b.dir, "node-")
	b.check(err)
	process, err := harness.Start(slices.Concat(wrapper, harness.NodeCommand(b.binary, data)))
	b.check(err)
	b.t.Cleanup(func() {
		process.Kill()
		_ = os.RemoveAll(data) // the scratch directory goes later anyway
	})
	return node{process, b}
}

// mirror runs a command of `millstream mirror`.
func (n node) mirror(ctx context.Context, words ...string) {
	cmd := exec.CommandContext(ctx, n.binary, slices.Concat([]string{"mirror"}, words, []string{"--http", n.HTTP})...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + n.dir} // the user's contexts play no part
	if out, err := cmd.CombinedOutput(); err != nil {
		n.t.Fatalf("%s: %v\n%.2000s", cmd, cmp.Or(ctx.Err(), err), out)
	}
}

func (n node) add(ctx context.Context, name, topics string) {
	n.mirror(ctx, "add", name, "--from", "kafka://"+n.source.Address, "--topics", topics)
}

func (n node) awaitCaughtUp(ctx context.Context, name string) {
	n.mirror(ctx, "status", name, "--wait", limit.String())
}
