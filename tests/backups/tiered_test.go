//go:build integration

package backups

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// Goal: a backup has its own server-side copies of remote segments, and restores them to a new cluster's prefix, into a running
// cluster, or to the disks. Method: SeaweedFS; enough segments for pages, with aborted transactions; the original's are deleted.
func TestTiered(t *testing.T) {
	t.Parallel()
	ctx, proxy := within(t), seaweedfs.Shared(t).Proxy(t)
	var copies atomic.Int64
	proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.Header.Get("X-Amz-Copy-Source") != "" {
			copies.Add(1)
		}
		return seaweedfs.NoFault
	})
	store := cluster.BackupStore{URL: proxy.NewURL(), Drivers: proxy.Drivers()}
	c := cluster.Config{ObjectStore: cluster.ObjectStore{URL: proxy.NewURL(), Drivers: store.Drivers}, Backup: backup.Config{URL: store.URL}}
	m := start(t, c, 1)[0]
	fillTiered(t, m, 100)
	want := contents(t, m, "history")
	clustertest.Await(t, "copies of remote segments", func() bool { return backUp(t, m).Uploaded == 0 && copies.Load() >= 90 })
	check(t, m.Close())
	remote := proxy.Open(t, c.ObjectStore.URL)
	for o, err := range remote.List(ctx, "") {
		check(t, errors.Join(err, remote.Delete(ctx, o.Key)))
	}

	o := backup.RestoreOptions{DataDir: t.TempDir()}
	if _, err := store.Restore(ctx, o); !errors.Is(err, fault.InvalidConfig) {
		t.Fatalf("without an object store: %v", err)
	}
	o.Local = true
	_, err := store.Restore(ctx, o)
	check(t, err)
	wantContents(t, start(t, cluster.Config{DataDir: o.DataDir}, 1)[0], "history", want)

	running := start(t, c, 3)[0]
	_, err = running.RestoreTopic(ctx, backup.TopicOptions{Topic: "history"})
	check(t, err)
	wantContents(t, running, "history", want)

	c.DataDir = t.TempDir()
	copies.Store(0)
	_, err = store.Restore(ctx, backup.RestoreOptions{DataDir: c.DataDir, ObjectStoreURL: c.ObjectStore.URL})
	if err != nil || copies.Load() < 90 {
		t.Fatalf("%d server-side copies: %v", copies.Load(), err)
	}
	m = start(t, c, 1)[0]
	wantContents(t, m, "history", want)
	copies.Store(0)
	produce(t, m.KafkaAddr(), "history", 0, "k="+string(objectstoretest.RandomBytes(2000)))
	clustertest.Await(t, "an upload of the restored cluster", func() bool { return backUp(t, m).Uploaded == 0 && copies.Load() > 0 })
}

func fillTiered(t *testing.T, m *cluster.Member, transactions int) {
	ctx := within(t)
	createTopic(t, m.KafkaAddr(), "history", 2, "remote.storage.enable=true", "segment.bytes=1024", "local.retention.ms=1")
	c := dial(t, m.KafkaAddr(), kgo.TransactionalID("writer"))
	for n := range transactions {
		r := &kgo.Record{Topic: "history", Partition: 1, Value: objectstoretest.RandomBytes(1100 + n)}
		check(t, errors.Join(c.BeginTransaction(), c.ProduceSync(ctx, r).FirstErr(), c.EndTransaction(ctx, n%4 != 0)))
	}
	_, err := m.Client().DeleteRecords(ctx, "history", 1, 4)
	check(t, err)
}
