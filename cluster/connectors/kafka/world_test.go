package kafka

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// world is the other cluster, "there", and what a source asks of its own, "here". tests/connect has real nodes for both.
type world struct {
	connect.Cluster
	t       *testing.T
	other   *kfake.Cluster
	address string
	client  *kgo.Client
	admin   *kadm.Client

	partitions map[string]int
	settings   map[string]map[string]string
	groups     map[string]map[connect.Partition]record.Offset
}

func newWorld(t *testing.T) *world {
	other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ClusterID("there"))
	must(t, err)
	t.Cleanup(other.Close)
	w := &world{
		t: t, other: other, address: other.ListenAddrs()[0], partitions: map[string]int{}, settings: map[string]map[string]string{},
		groups: map[string]map[connect.Partition]record.Offset{},
	}
	w.client = w.newClient()
	w.admin = kadm.NewClient(w.client)
	return w
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

func (w *world) newClient(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(10*time.Millisecond))...)
	must(w.t, err)
	w.t.Cleanup(c.Close)
	return c
}

func (w *world) Shape(_ context.Context, topic string, partitions int, settings map[string]string) error {
	if w.partitions[topic] = partitions; settings != nil {
		w.settings[topic] = settings
	}
	return nil
}

func (w *world) Advance(_ context.Context, group string, next map[connect.Partition]record.Offset) error {
	w.groups[group] = maps.Clone(next)
	return nil
}

func (w *world) task(p connect.Plugin, c connect.Config) connect.Task {
	if c["bootstrap.servers"] = w.address; !p.IsSink() {
		c["refresh.interval.ms"] = "50"
	}
	task := connecttest.Task(w.t, p, c)
	task.Cluster, task.ClusterID = w, "here"
	return task
}

func (w *world) create(topic string, partitions int32, settings map[string]*string) {
	w.t.Helper()
	_, err := w.admin.CreateTopic(w.t.Context(), partitions, 1, settings, topic)
	must(w.t, err)
}

// send writes the words of values.
func (w *world) send(c *kgo.Client, topic string, partition int32, values string) {
	w.t.Helper()
	var batch []*kgo.Record
	for value := range strings.FieldsSeq(values) {
		batch = append(batch, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	must(w.t, c.ProduceSync(w.t.Context(), batch...).FirstErr())
}

// until reads, and keeps the source offsets, until a fact holds or the source fails.
func until(t *testing.T, r *connecttest.Reading, fact func() bool) error {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !fact(); {
		records, err := r.Read(t.Context())
		if err != nil {
			return err
		}
		for _, one := range records {
			r.Positions[one.Position.Where] = one.Position
		}
		if time.Now().After(deadline) {
			t.Fatal("waited in vain")
		}
	}
	return nil
}

func figure(r *connecttest.Reading, name string) int64 {
	return r.Source.(connect.Measurer).Figures()[name]
}
