//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a stored share group goes on with its settings, delivery counts, losses and unwritten dead letter. Method: its dead-letter
// topic is created, and a new member joins.
func TestStoredShares(t *testing.T) {
	t.Parallel()
	archives, _ := filepath.Glob("testdata/*-shares*.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			dir := filepath.Join(t.TempDir(), "data")
			if _, err := Unpack(archive, dir); err != nil {
				t.Fatal(err)
			}
			m := clustertest.Start(t, cluster.Config{DataDir: dir, Kafka: "127.0.0.1:0"})
			sharesGoOn(t, ctx, m)
		})
	}
}

// pollsOnce compares the values and delivery counts of a client's first records.
func pollsOnce(ctx context.Context, t *testing.T, m *cluster.Member, want string, opts ...kgo.Opt) {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(m.KafkaAddr()), kgo.FetchMaxWait(50*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	got, fetches := "", cl.PollFetches(ctx)
	fetches.EachRecord(func(r *kgo.Record) { got += fmt.Sprintf("%s×%d", r.Value, r.DeliveryCount()) })
	if got != want {
		t.Errorf("polled %q, want %q: %v", got, want, fetches.Err())
	}
}

func sharesGoOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	d, err := m.Client().Queue("shared", "share.workers").Describe(ctx, 0)
	if err != nil || d.Removed != 1 || d.Out != 2 {
		t.Errorf("%+v, %v", d, err)
	}
	dead := client.NewTopic{Name: "shared-dead", Configs: map[string]string{"errors.deadletterqueue.group.enable": "true"}}
	if _, err := m.Client().CreateTopic(ctx, dead); err != nil {
		t.Fatal(err)
	}
	pollsOnce(ctx, t, m, "released×2", kgo.ShareGroup("share.workers"), kgo.ConsumeTopics("shared"))
	pollsOnce(ctx, t, m, "rejected×0", kgo.ConsumeTopics("shared-dead"))
}
