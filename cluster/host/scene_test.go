//go:build node || integration

package host

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var (
	broker = flag.String("kafka", "", "address of a broker to use in the place of a member")
	logs   = flag.Bool("logs", false, "show what the hosts log")
)

const partitions = 2 // so a word count has four tasks

var perWord = topology.KV("per-word", serde.String, serde.Int64)

// scene is a cluster, an application that counts words, and what it was sent.
type scene struct {
	*testing.T
	ctx     context.Context
	member  *clustertest.Node // nil with -kafka
	address string
	client  *kgo.Client
	app     string
	lines   topology.Topic[string, string]
	counts  topology.Topic[string, int64]
	sent    map[string]int64

	security cluster.Security // of the member
	login    []kgo.Opt        // of the scene's own clients
}

func newScene(t *testing.T) *scene {
	t.Parallel()
	return sceneWith(t, cluster.Security{})
}

func sceneWith(t *testing.T, security cluster.Security, login ...kgo.Opt) *scene {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	s := &scene{T: t, ctx: ctx, address: *broker, app: fmt.Sprintf("count%x", rand.Uint32()), sent: map[string]int64{}}
	s.security, s.login = security, login
	s.lines = topology.NewTopic(s.app+"-lines", serde.String, serde.String)
	s.counts = topology.NewTopic(s.app+"-counts", serde.String, serde.Int64)
	if s.address == "" {
		s.member = clustertest.StartRestartable(t, s.nodeConfig())
		s.address = s.member.KafkaAddr()
	}
	s.connect()
	_, err := kadm.NewClient(s.client).CreateTopic(ctx, partitions, -1, nil, s.app+"-lines")
	s.must(err)
	return s
}

func (s *scene) nodeConfig() cluster.Config {
	return cluster.Config{Kafka: "127.0.0.1:0", Security: s.security}
}

// serve restarts the node, at a new address.
func (s *scene) serve() {
	s.member.Restart(s.nodeConfig())
	s.address = s.member.KafkaAddr()
}

func (s *scene) connect() {
	var err error
	s.client, err = kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.address), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100 * time.Millisecond),
	}, s.login...)...)
	s.must(err)
	s.Cleanup(s.client.Close)
}

func (s *scene) must(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

// await asks until there is nothing left to object.
func (s *scene) await(problem func() error) {
	s.Helper()
	clustertest.Eventually(s.T, problem)
}

func (s *scene) split(b *topology.Builder) topology.Stream[string, string] {
	return topology.FlatMapValues(topology.From(b, s.lines), strings.FieldsSeq)
}

func (s *scene) words(b *topology.Builder) topology.Grouped[string, string] {
	return topology.GroupBy(s.split(b), serde.String, func(_, word string) string { return word })
}

func (s *scene) wordCount(opts ...topology.BuilderOption) *topology.Topology {
	b := topology.NewBuilder(s.app, opts...)
	s.words(b).Count(perWord).ToStream().To(s.counts)
	topo, err := b.Build()
	s.must(err)
	return topo
}

// send writes lines of three words each.
func (s *scene) send(lines int) {
	s.Helper()
	records := make([]*kgo.Record, lines)
	for i := range records {
		records[i] = &kgo.Record{Topic: s.lines.Name}
		for range 3 {
			word := fmt.Sprint("w", rand.IntN(20))
			s.sent[word]++
			records[i].Value = fmt.Append(records[i].Value, word, " ")
		}
	}
	s.must(s.client.ProduceSync(s.ctx, records...).FirstErr())
}

// counted waits until a scan shows what was sent.
func (s *scene) counted(q topology.Querier) {
	s.Helper()
	s.await(func() error {
		got := map[string]int64{}
		for row, err := range topology.Scan(s.ctx, q, s.app, perWord, topology.PageBytes(200)) {
			if err != nil {
				return err
			}
			if got[row.Key] = row.Value; row.Value > s.sent[row.Key] {
				s.Fatalf("%s is counted %d times, and was sent %d times", row.Key, row.Value, s.sent[row.Key])
			}
		}
		if !maps.Equal(got, s.sent) {
			return fmt.Errorf("counted %v, sent %v", got, s.sent)
		}
		return nil
	})
}

// saidOnce reads the committed counts: those of each word have to go up by one, to what was sent.
func (s *scene) saidOnce() {
	s.Helper()
	reader, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.ConsumeTopics(s.app+"-counts"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	s.must(err)
	defer reader.Close()
	for got := map[string]int64{}; !maps.Equal(got, s.sent); {
		fetches := reader.PollFetches(s.ctx)
		s.must(fetches.Err())
		for _, r := range fetches.Records() {
			n, err := serde.Int64.Decode(r.Value, serde.Info{})
			if got[string(r.Key)]++; err != nil || n != got[string(r.Key)] {
				s.Fatalf("count %d of %s is %d: %v", got[string(r.Key)], r.Key, n, err)
			}
		}
	}
}

// program is a copy that runs a topology.
type program struct {
	*Host
	stop func() error // ends its Run, and returns what that has
}

// open opens a host that listens, unless it is told of a Dir.
func (s *scene) open(c Config) *Host {
	s.Helper()
	if c.Address, c.Workers, c.CommitInterval = cmp.Or(c.Address, s.address), 1, 20*time.Millisecond; c.Dir == "" {
		c.Dir, c.Listen = s.TempDir(), "127.0.0.1:0"
	}
	if *logs {
		c.Logger = slog.New(slog.NewTextHandler(s.Output(), nil))
	}
	h, err := Open(s.ctx, c)
	s.must(err)
	s.Cleanup(func() { s.must(h.Close()) })
	return h
}

func (s *scene) start(c Config, topo *topology.Topology) *program {
	s.Helper()
	h := s.open(c)
	return &program{h, s.run(h.Run, topo)}
}

func (s *scene) run(run func(context.Context, *topology.Topology) error, topo *topology.Topology) (stop func() error) {
	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, topo) }()
	stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	s.Cleanup(func() {
		if err := stop(); err != nil && !errors.Is(err, ErrClosed) {
			s.Errorf("run of %s: %v", topo.App(), err)
		}
	})
	return stop
}

// runs waits until a copy has so many tasks, all of which run and stay.
func (s *scene) runs(p *program, tasks int) (r app.Report) {
	s.Helper()
	s.await(func() (err error) {
		r, err = p.Report(s.app)
		for _, t := range r.Tasks {
			if t.State != app.TaskRunning || t.MovesTo != 0 {
				err = errors.New("a task is not settled")
			}
		}
		if err != nil || len(r.Tasks) != tasks {
			return fmt.Errorf("want %d tasks: %+v: %v", tasks, r, err)
		}
		return nil
	})
	return r
}

func partitionOf(task string) record.Partition { return record.Partition(task[len(task)-1] - '0') }
