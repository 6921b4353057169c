package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const (
	ours   = "millstream"
	apache = "apache-kafka"

	timeLimit = 15 * time.Minute // of a part on one server
)

type settings struct {
	measure.Settings
	members    int
	records    int
	warmRounds int
	only       string
	binary     string
}

// broker is a running server of either system.
type broker struct {
	address string
	pid     int
	stop    func()
}

// subject is one measurement on one system.
type subject struct {
	name    string
	start   func() (broker, error)
	measure trial
}

// trial measures a broker, and calls add with the figures of each repetition.
type trial func(ctx context.Context, b broker, add func(repetition int, figures map[string]float64)) error

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.members, "members", 100, "members of the group that one more joins; each has 10 partitions")
	flag.IntVar(&c.records, "records", 500_000, "records that a share group drains")
	flag.IntVar(&c.warmRounds, "warm", 10, "unmeasured rounds of the share groups")
	flag.StringVar(&c.only, "only", "", "only the subjects that match `REGEXP`")
	flag.StringVar(&c.binary, "binary", "", "run Millstream from the binary at `PATH` (default: build it)")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	only, err := regexp.Compile(c.only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.members, c.records, c.warmRounds = 2, 20_000, 0
	}
	_, remove, err := harness.Scratch("", &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, "consumer groups and share groups beside Apache Kafka", c.Dir)
	for _, s := range c.subjects() {
		if !only.MatchString(s.name) {
			continue
		}
		if err := s.run(out); errors.Is(err, kafkaserver.ErrMissing) {
			out.Note("%s: left out: %v", s.name, err)
		} else if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	out.Table()
	out.Ratio("settle_ms", "join/"+ours, "join/"+apache, "≤ 0.5")
	out.Ratio("settle_ms", "join/"+ours, "join/"+apache+"-1s-heartbeat", "")
	out.Ratio("records_per_cpu_s", "share/16KB/"+ours, "share/16KB/"+apache, "≥ 1.5")
	out.Ratio("records_per_cpu_s", "share/1MB/"+ours, "share/1MB/"+apache, "≥ 1.5")
	out.Ratio("records_per_cpu_s", "share/small-fetch/"+ours, "share/small-fetch/"+apache, "")
	return nil
}

func (c settings) subjects() []subject {
	oneSecond := c.kafka("group.consumer.min.heartbeat.interval.ms=1000", "group.consumer.heartbeat.interval.ms=1000")
	return []subject{
		{"join/" + ours, c.millstream, c.join},
		{"join/" + apache, c.kafka(), c.join},
		{"join/" + apache + "-1s-heartbeat", oneSecond, c.join},
		{"share/16KB/" + ours, c.millstream, c.share(16 << 10)},
		{"share/16KB/" + apache, c.kafka(), c.share(16 << 10)},
		{"share/1MB/" + ours, c.millstream, c.share(1_000_000)},
		{"share/1MB/" + apache, c.kafka(), c.share(1_000_000)},
		{"share/small-fetch/" + ours, c.millstream, c.share(16<<10, kgo.FetchMaxBytes(1<<20))},
		{"share/small-fetch/" + apache, c.kafka(), c.share(16<<10, kgo.FetchMaxBytes(1<<20))},
	}
}

func (s subject) run(out *measure.Results) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	b, err := s.start()
	if err != nil {
		return err
	}
	defer b.stop()
	return s.measure(ctx, b, func(repetition int, figures map[string]float64) { out.Add(s.name, repetition, figures) })
}

func (c settings) millstream() (broker, error) {
	data, err := os.MkdirTemp(c.Dir, "kafkagroups-")
	if err != nil {
		return broker{}, err
	}
	p, err := harness.Start(harness.NodeCommand(c.binary, data))
	if err != nil {
		return broker{}, errors.Join(err, os.RemoveAll(data))
	}
	return broker{p.Kafka, p.Pid(), func() { p.Kill(); _ = os.RemoveAll(data) }}, nil
}

func (c settings) kafka(properties ...string) func() (broker, error) {
	return func() (broker, error) {
		s, err := kafkaserver.Launch(kafkaserver.Options{
			Version: "4.4.0", Fast: !c.Quick, Dir: c.Dir, JVM: append([]string{"-Xms1g"}, kafkaserver.ScriptJVM...), Properties: properties,
		})
		if err != nil {
			return broker{}, err
		}
		return broker{s.Address, s.Pid(), s.Stop}, nil
	}
}

// cpu is the server's CPU time without JIT compilation: a broker that has run for hours compiles nothing.
func (b broker) cpu() (time.Duration, error) {
	all, err := measure.CPU(b.pid)
	if err != nil {
		return 0, err
	}
	compiling, err := measure.CompilersCPU(b.pid)
	return all - compiling, err
}

const topic = "load"

// producer creates the topic, and returns a client that writes to the partition that each record names.
func (b broker) producer(ctx context.Context, partitions int, options ...kgo.Opt) (*kgo.Client, error) {
	if err := kafkaload.Create(ctx, b.address, topic, partitions, nil); err != nil {
		return nil, err
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(b.address), kgo.DefaultProduceTopic(topic), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}
