package browser

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a tiered topic's page shows remote records and bytes, the upload lag, and the store's error as text. Method: tier a record,
// then fail the store with markup in its error.
func TestTieredTopic(t *testing.T) {
	browser, store := startBrowser(t), &objectstoretest.Memory{}
	m := clustertest.Start(t, cluster.Config{
		HTTP: "127.0.0.1:0", ObjectStore: cluster.ObjectStore{URL: store.URL(""), Drivers: []objectstore.Driver{store.Driver()}},
	})
	_, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "history", Partitions: 2, Configs: map[string]string{
		"remote.storage.enable": "true", "local.retention.ms": "1", "segment.ms": "1",
	}})
	check(t, err)
	s := &shop{Member: m, t: t}
	s.write("history", "key", "only remote")
	var remote string
	harness.Await(t, time.Minute, func() bool {
		logs, err := m.Client().DescribeLogs(t.Context(), "history")
		check(t, err)
		remote = fmt.Sprint(logs[0].Tiering.RemoteBytes + logs[1].Tiering.RemoteBytes)
		return logs[0].Tiering.LocalStart+logs[1].Tiering.LocalStart == 1
	}, "the record has left the node")

	b := openTab(browser, t, m.HTTPAddr())
	b.press("Topics")
	b.press("history")
	b.sees(".record .value", "only remote")
	b.sees(".metrics", "Remote"+remote)
	b.press("Partitions")
	b.sees(`[aria-label="Tiered storage"] td`, remote)

	store.SetHook(func(context.Context, string, string) error { return errors.New("<b>out of order</b>") })
	s.write("history", "key", "waits")
	b.sees(".problem", "<b>out of order</b>")
	b.sees(`[aria-label="Tiered storage"] td`, "B, ")
	store.SetHook(nil)
	b.sees(".metrics", "Upload lagnone")
	b.lacks(".problem")
}
