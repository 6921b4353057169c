//go:build node || integration

package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// rewrites counts the buckets that a node has rewritten, by what it logs.
type rewrites struct {
	slog.Handler
	n atomic.Int64
}

func (r *rewrites) Handle(_ context.Context, m slog.Record) error {
	if m.Message == "log bucket rewritten" {
		r.n.Add(1)
	}
	return nil
}

func (r *rewrites) Enabled(context.Context, slog.Level) bool { return true }
func (r *rewrites) WithAttrs([]slog.Attr) slog.Handler       { return r }
func (r *rewrites) WithGroup(string) slog.Handler            { return r }

// Goal: a small changelog is compacted soon after it was written, with a node's defaults, and what trickles in later makes no
// storm of rewrites. Method: 11,000 records over 1,000 keys in fake time, read after two minutes; then one key every half a
// minute, and count the rewrites.
func TestSmallChangelogIsCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, seen := context.Background(), &rewrites{}
		m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Logger: slog.New(seen)})
		cl := m.Client()
		for _, name := range []string{"changelog", "trickle"} {
			n := client.NewTopic{Name: name, Configs: map[string]string{"cleanup.policy": "compact"}}
			if _, err := cl.CreateTopic(ctx, n); err != nil {
				t.Fatal(err)
			}
		}
		put := func(topic string, n int) {
			for i := range n {
				r := client.Record{Topic: topic, Key: fmt.Append(nil, "key ", i%1000), Value: fmt.Append(nil, "value ", i)}
				cl.ProduceAsync(ctx, r, func(d client.Delivery) {
					if d.Err != nil {
						t.Error(d.Err)
					}
				})
			}
			if err := cl.Flush(ctx); err != nil {
				t.Fatal(err)
			}
		}
		put("changelog", 11_000)
		<-time.After(2 * time.Minute)
		synctest.Wait()
		if n := countAll(t, cl, "changelog"); n != 1000 {
			t.Errorf("%d records of 1000 keys are left", n)
		}
		before := seen.n.Load()
		for range 100 {
			put("trickle", 1)
			<-time.After(30 * time.Second)
		}
		if n := seen.n.Load() - before; n > 9 {
			t.Errorf("%d rewrites in 50 minutes for two records a minute", n)
		}
	})
}

// countAll reads a topic from its beginning to its end.
func countAll(t *testing.T, cl *client.Client, topic string) (n int) {
	t.Helper()
	ctx, k := context.Background(), cl.Consumer()
	defer k.Close()
	if err := k.Assign(ctx, topic, client.FromEarliest()); err != nil {
		t.Fatal(err)
	}
	ends, err := k.Ends(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for !k.Reached(ends) {
		records, err := k.Poll(ctx)
		if err != nil {
			t.Fatal(err)
		}
		n += len(records)
	}
	return n
}
