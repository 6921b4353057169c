//go:build node || integration

package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// expectOneLine waits for a finding of node n, and checks that it is the only one.
func (w *trio) expectOneLine(n, level int, says string) {
	w.t.Helper()
	w.awaitHealth(n, level, says)
	if found := slices.DeleteFunc(w.state(n).Checks, func(c client.HealthCheck) bool { return c.Level == 0 }); len(found) != 1 {
		w.t.Errorf("more than %q: %+v", says, found)
	}
}

// Goal: a node whose streams would stall must not be stopped from the first moment of an outage of the store, and health has one line for
// it. Method: three nodes in fake time; before the partition has a queue, the outage is no reason.
func TestStoreOutageKeepsStreamLeaders(t *testing.T) {
	withTiering(t, 3, func(w *tieredNodes) {
		w.create(1)
		w.set(eagerTiering)
		w.write(4, 1000)
		w.awaitReleased()
		w.awaitHealth(1, 0, "")
		needed := func() string { return w.state(2).Members[w.leaderOf("t")-1].Needed }
		if w.store.SetDown(true); needed() != "" {
			w.t.Errorf("without a stream: %s", needed())
		}
		w.store.SetDown(false)
		w.must(w.member(1).Client().Queue("t", "q").Create(w.t.Context(), client.QueueConfig{}))
		w.within(time.Minute, "the leader's report", func() (any, bool) {
			r := w.member(int(w.leaderOf("t"))).remote.Report()
			return r, r.Streams == 1
		})
		w.awaitHealth(1, 0, "")
		if w.store.SetDown(true); !strings.Contains(needed(), "1 tiered partition would stall") {
			w.t.Errorf("with a queue: %q", needed())
		}
		w.expectOneLine(2, 1, "the object store fails on nodes 1 2 3")
		w.within(time.Minute, "the note", func() (any, bool) { notes := w.member(2).status.StoreNotes(); return notes, len(notes) == 1 })
		w.store.SetDown(false)
		w.awaitHealth(2, 0, "")
		w.within(time.Minute, "no note", func() (any, bool) { notes := w.member(2).status.StoreNotes(); return notes, len(notes) == 0 })
	})
}

// Goal: every node knows of failing backups, for health and for doctor, until the remedy has made one; and a stopped node is one line,
// also in the live feed. Method: three nodes in fake time, whose store for backups goes down.
func TestFailingBackupsAndStoppedNode(t *testing.T) {
	store := &objectstoretest.Memory{}
	operate(t, 3, func(w *trio) {
		store.SetDown(true)
		for n := 1; n <= 3; n++ {
			w.expectOneLine(n, 1, "scheduled backups fail")
			w.within(time.Minute, "the note", func() (any, bool) { notes := w.member(n).status.BackupNotes(); return notes, len(notes) == 1 })
		}
		store.SetDown(false)
		if _, err := w.member(2).Backup(w.t.Context(), backup.Options{}); err != nil {
			w.t.Fatal(err)
		}
		w.awaitHealth(1, 0, "")

		w.stop(3)
		w.expectOneLine(1, 1, "node 3 is away")
		w.within(time.Minute, "one line in the feed", func() (any, bool) { // it lags by a heartbeat
			lines := w.member(1).status.Warnings()
			return lines, len(lines) == 1 && strings.Contains(lines[0], "no voter to spare")
		})
	}, func(_ int, c *Config) {
		c.ObjectStore.Drivers, c.Backup = []objectstore.Driver{store.Driver()}, backup.Config{URL: "mem://backups", Interval: 30 * time.Second}
	})
}

// Goal: only one bucket or folder counts as one cause. Method: pairs of the URLs of tiering and backups.
func TestSameStore(t *testing.T) {
	for urls, want := range map[[2]string]bool{
		{"s3://a/tiered", "s3://a/backups"}:  true,
		{"s3://a", "s3://b"}:                 false,
		{"s3://a", "s3://a?endpoint=other"}:  false,
		{"/mnt/a/", "file:///mnt/a/backups"}: true,
		{"/mnt/a", "/mnt/ab"}:                false,
	} {
		if sameStore(urls[0], urls[1]) != want {
			t.Errorf("%v: want %v", urls, want)
		}
	}
}
