//go:build node || integration

package stored

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// tieringGoesOn checks that the oldest records, which holds has read, are not local. Then it fills a segment in each partition, and
// waits for its upload.
func tieringGoesOn(t *testing.T, ctx context.Context, m *cluster.Member, w *Written) {
	topic := &w.Topics[slices.IndexFunc(w.Topics, func(x Topic) bool { return x.Name == w.Tiered })]
	awaitTiering := func(p record.Partition, what string, reached func(client.PartitionTiering) bool) {
		await(t, ctx, func() error {
			logs, err := m.Client().DescribeLogs(ctx, topic.Name)
			if err == nil && (logs[p].Tiering == nil || !reached(*logs[p].Tiering)) {
				err = fmt.Errorf("partition %d has %+v, want %s", p, logs[p].Tiering, what)
			}
			return err
		})
	}
	for p := range record.Partition(Partitions) {
		awaitTiering(p, "records that are only remote", func(x client.PartitionTiering) bool { return x.LocalStart > 0 })
		r := client.Record{Topic: topic.Name, TimestampMs: Began.UnixMilli(), Value: []byte(strings.Repeat("-", 2048))}.At(p)
		var err error
		if r.Offset, err = m.Client().Produce(ctx, r); err != nil {
			t.Fatal(err)
		}
		topic.Records = append(topic.Records, r)
		awaitTiering(p, "an upload", func(x client.PartitionTiering) bool { return x.RemoteEnd > r.Offset })
	}
}

// Goal: the control of the tiered topic: its oldest records do come from the archive's objects. Method: they are read without those.
func TestStoredRelease3NeedsItsObjects(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	d := unpackRelease(t, release3+"-node")
	if err := os.RemoveAll(filepath.Join(d.dir, ObjectsDir)); err != nil {
		t.Fatal(err)
	}
	open(t, d.dir, func(ctx context.Context, m *cluster.Member) {
		if records, err := Read(ctx, m.Client(), d.Tiered, 1); err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%d records are read, and the error is %v", len(records), err)
		}
	})
}
