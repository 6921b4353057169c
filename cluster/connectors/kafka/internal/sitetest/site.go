package sitetest

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// The name of the mirror, and the IDs of the two clusters.
const (
	Connector = "old"
	SourceID  = "there"
	TargetID  = "here"
)

// Site is both clusters of a mirror, and its stored source offsets. It ends with the test.
type Site struct {
	Source *kfake.Cluster
	Client *kgo.Client // the test's own client of Source; a record names its partition
	Admin  *kadm.Client
	Logs   *Logs

	Schemas *Schemas
	// Addresses are those of Source, which does not tell them once it is closed.
	Addresses []string

	t     testing.TB
	ahead atomic.Int64 // of the clock, in nanoseconds

	mu     sync.Mutex
	stored map[string]connect.Position
}

// New starts the other cluster, with one broker unless the options say otherwise.
func New(t testing.TB, options ...kfake.Opt) *Site {
	t.Helper()
	source, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.ClusterID(SourceID)}, options...)...)
	Must(t, err)
	t.Cleanup(source.Close)
	s := &Site{Source: source, Logs: NewLogs(t), Schemas: NewSchemas(), t: t, stored: map[string]connect.Position{}}
	s.Addresses = source.ListenAddrs()
	s.Client = s.NewClient()
	s.Admin = kadm.NewClient(s.Client)
	return s
}

// WithoutTopicIDs is a cluster in which a recreated topic is like a truncated one, which kfake cannot make otherwise.
func WithoutTopicIDs() kfake.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), 9)
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	return kfake.MaxVersions(versions)
}

func (s *Site) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.Addresses...), kgo.MetadataMinAge(10 * time.Millisecond), kgo.DisableClientMetrics(),
		kgo.RetryTimeout(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
	}, options...)...)
}

// NewClient returns another client like Client.
func (s *Site) NewClient(options ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	c, err := s.newClient(append([]kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0)}, options...)...)
	Must(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// Now is the clock of every Env.
func (s *Site) Now() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }

// Advance moves that clock ahead.
func (s *Site) Advance(d time.Duration) { s.ahead.Add(int64(d)) }

// Env returns the environment of a new attempt of the only task, which selects all groups, and all topics that do not begin with
// "_". It refreshes every 50 ms unless config, which may be nil, says otherwise. The test may change the result before it uses it.
func (s *Site) Env(config connect.Config) *site.Env {
	s.t.Helper()
	settings := connect.Config{site.KeyRefresh: "50"}
	maps.Copy(settings, config)
	source, err := s.newClient()
	Must(s.t, err)
	s.t.Cleanup(source.Close)
	return &site.Env{
		Task: connect.Task{
			Connector: Connector, Count: 1, Config: settings, Logger: slog.New(slog.DiscardHandler), Now: s.Now, ClusterID: TargetID,
		},
		Target: mirror.Target{Schemas: s.Schemas, Logs: s.Logs, Offsets: offsets{s}}, Source: source, SourceID: SourceID,
		NewSource: func(_ context.Context, options ...kgo.Opt) (*kgo.Client, error) { return s.newClient(options...) },
		HasTopic:  func(name string) bool { return !strings.HasPrefix(name, "_") },
		HasGroup:  func(string) bool { return true },
		Stored:    s.Stored(), Store: s.store,
	}
}

// Stored returns the source offsets that are durable now.
func (s *Site) Stored() map[string]connect.Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.stored)
}

// offsets implements mirror.Offsets.
type offsets struct{ site *Site }

func (o offsets) Stored(ctx context.Context) (map[string]connect.Position, error) {
	return o.site.Stored(), ctx.Err()
}

func (s *Site) store(ctx context.Context, positions ...connect.Position) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range positions {
		if p.Gone {
			delete(s.stored, p.Where)
			continue
		}
		if was := s.stored[p.Where]; p.At.Compare(was.At) < 0 {
			s.t.Errorf("the source offset of %s decreases from %v to %v", p.Where, was.At, p.At)
		}
		s.stored[p.Where] = p
	}
	return nil
}

// Mirror creates a topic in the other cluster, and its mirrored copy here. settings may be nil.
func (s *Site) Mirror(name string, partitions int, settings map[string]string) mirror.Topic {
	s.t.Helper()
	Must(s.t, s.Source.CreateTopic(name, int32(partitions), settings))
	listing, err := site.ListTopics(s.t.Context(), s.Client, []string{name})
	Must(s.t, err)
	origin := mirror.Origin{Mirror: Connector, Cluster: listing.ClusterID, Topic: listing.Topics[name].ID}
	Must(s.t, s.Logs.Create(s.t.Context(), []mirror.NewTopic{{Name: name, Partitions: partitions, Settings: settings, Origin: origin}})[0])
	t, _ := s.Logs.Topic(name)
	return t
}

// Produce writes words to the other cluster with Client.
func (s *Site) Produce(topic string, n int, words string) {
	s.t.Helper()
	s.ProduceWith(s.Client, topic, n, words)
}

// ProduceWith writes the records of Words to the other cluster.
func (s *Site) ProduceWith(c *kgo.Client, topic string, n int, words string) {
	s.t.Helper()
	var records []*kgo.Record
	for _, r := range Words(words) {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(n), Key: r.Key, Value: r.Value})
	}
	Must(s.t, c.ProduceSync(s.t.Context(), records...).FirstErr())
}

// Words returns a record for each word: "v" has no key, "k=v" has one, and "k=" is a tombstone.
func Words(words string) (records []record.Record) {
	for word := range strings.FieldsSeq(words) {
		r := record.Record{TimestampMs: 1_800_000_000_000, Value: []byte(word)}
		if key, value, keyed := strings.Cut(word, "="); keyed {
			if r.Key, r.Value = []byte(key), []byte(value); value == "" {
				r.Value = nil
			}
		}
		records = append(records, r)
	}
	return records
}

// NewBatch returns a batch with the offsets from base on.
func NewBatch(t testing.TB, codec record.Codec, base record.Offset, records ...record.Record) record.Batch {
	t.Helper()
	var builder record.Builder
	for i := range records {
		Must(t, builder.Append(&records[i]))
	}
	b, err := builder.Build(0, codec)
	Must(t, err)
	record.Batch(b).SetBaseOffset(base)
	return b
}

// Run runs a part until stop is called or the test ends. An error of the part before that fails the test.
func Run(t testing.TB, p site.Part) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := p.Run(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("the part has failed: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// Progress returns what a part reports.
func Progress(p site.Part) mirror.Progress {
	progress := mirror.Progress{Copied: map[string]int64{}}
	p.Report(&progress)
	return progress
}

// Warns reports whether one warning of a part contains all the texts.
func Warns(p site.Part, texts ...string) bool {
	return slices.ContainsFunc(p.Warnings(), func(warning string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(warning, text) })
	})
}

// Await waits up to a minute for a fact.
func Await(t testing.TB, what string, fact func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	poll := backoff.Policy{Min: time.Millisecond, Max: 20 * time.Millisecond}
	if backoff.Retry(ctx, poll, func() (bool, error) { return !fact(), nil }) != nil {
		t.Fatalf("waited in vain until %s", what)
	}
}

// Must fails the test at an error.
func Must(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
