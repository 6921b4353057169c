//go:build node || integration

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

func (w *trio) succeeds(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *trio) writeFile(node int, path, content string) {
	w.t.Helper()
	w.removeFolder(node, path)
	w.succeeds(os.CopyFS(w.dirs[node], fstest.MapFS{path: {Data: []byte(content)}}))
}

// holdBeforeLosses stores the hold that an upgrade from 0.3.0 would.
func holdBeforeLosses(t *testing.T, m *Member) {
	hold := meta.HoldUpgrade(m.table.Load(), meta.BeforeHolds)
	hold[0].Body = fmt.Appendf(nil, `{"format":%d}`, meta.BeforeHolds)
	if err := m.metadata.Define(t.Context(), hold); err != nil {
		t.Fatal(err)
	}
}

// finishWithLoss expects a loss that outlasts a restart and an acknowledgement, and that the finish of the upgrade records once.
func (w *trio) finishWithLoss(want string) {
	w.t.Helper()
	w.stop(1)
	w.start(1)
	const pending = "has not recorded that yet"
	if all, err := w.member(1).Client().ReviewLosses(w.t.Context(), 0); len(all) == 0 || all[0].Number != 0 || all[0].Topic == "" {
		w.t.Fatalf("the pending losses are %+v: %v", all, err)
	}
	warns := func() bool { return strings.Contains(fmt.Sprint(w.state(1).Checks), pending) }
	w.within(time.Minute, "the warning", func() (any, bool) { return nil, warns() })
	w.succeeds(w.member(1).Client().FinishUpgrade(w.t.Context()))
	w.within(time.Minute, "the record", func() (any, bool) { return nil, !warns() })
	w.acknowledgeLost(want)
}

// Goal: health warns of losses during a held upgrade, and its finish records them. Method: accept-loss, and a cluster's recovery.
func TestLossesWaitForTheUpgrade(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		holdBeforeLosses(w.t, w.member(1))
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
		w.stop(1)
		w.removeFolder(1, "log/long")
		w.start(1)
		w.finishWithLoss("[from 0 on]")
		w.awaitHealth(1, 0, "")
	})
	withRecords(t, 5, func(w *trio) {
		holdBeforeLosses(w.t, w.member(1))
		w.stopNodes(5, 4, 3, 2, 1)
		_, err := Recover(w.t.Context(), []string{w.dirs[1], w.dirs[2]}, true)
		w.succeeds(err)
		w.startTogether(1, 2)
		w.finishWithLoss("[from 12 on]")
	})
}

// Goal: during a held upgrade, topic recover keeps its loss, and a crash deletes no dropped replica. Method: node 3 cannot write the
// file pending, and stops with the new metadata.
func TestRecoverPartitionDuringUpgrade(t *testing.T) {
	withRecords(t, 5, func(w *trio) {
		holdBeforeLosses(w.t, w.member(3))
		w.stopNodes(2, 3)
		w.within(time.Minute, "the end of their leases", func() (any, bool) { s := w.state(1).Members; return s, s[1].Away && s[2].Away })
		w.recoverPartition()
		w.writeFile(3, "set-aside", "")
		w.start(3)
		w.stop(3)
		w.removeFolder(3, "set-aside")
		w.start(3)
		w.awaitSetAside(3, 1)
		w.finishWithLoss("[from 12 on]")
	})
}

// Goal: restores from a backup of a held upgrade keep their losses. Method: a withheld changelog is deleted, and a topic is restored
// under its own name.
func TestRestoreDuringUpgrade(t *testing.T) {
	w, ctx, url, dir := &trio{t: t}, t.Context(), t.TempDir(), t.TempDir()
	m, err := Start(ctx, Config{})
	w.succeeds(err)
	defer func() { _ = m.Close() }()
	restart := func() {
		w.succeeds(m.Close())
		next, err := Start(ctx, Config{DataDir: dir})
		w.succeeds(err)
		m = next
	}
	expect := func(losses int, health string) {
		t.Helper()
		all, _ := m.Client().ReviewLosses(ctx)
		if s, err := m.Client().ClusterState(ctx); len(all) != losses || !strings.Contains(fmt.Sprint(s.Checks), health) {
			t.Fatalf("losses %+v, health %v: %v", all, s.Checks, err)
		}
	}
	holdBeforeLosses(t, m)
	topics := []string{"t", "app-sums-changelog"}
	for _, name := range topics {
		_, err = m.Client().CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 1})
		w.succeeds(err)
	}
	_, err = m.Backup(ctx, backup.Options{URL: url})
	w.succeeds(err)
	_, err = BackupStore{URL: url}.Restore(ctx, backup.RestoreOptions{DataDir: dir, Exclude: topics[1:]})
	w.succeeds(err)
	restart()
	expect(0, "held open")
	for _, name := range topics {
		w.succeeds(m.Client().DeleteTopic(ctx, name))
	}
	expect(1, "has not recorded that yet")
	_, err = m.RestoreTopic(ctx, backup.TopicOptions{URL: url, Topic: "t"})
	w.succeeds(err)
	w.succeeds(m.Client().FinishUpgrade(ctx))
	restart()
	expect(2, "deleted while withheld")
}

// oldBucket returns a function that stops node 1, and puts the present content of its only bucket of class long back.
func (w *trio) oldBucket() (putBack func()) {
	w.stop(1)
	buckets, _ := filepath.Glob(filepath.Join(w.dirs[1], "log", "long", "0*"))
	older, path := w.t.TempDir(), "log/long/MANIFEST"
	manifest, err := os.ReadFile(filepath.Join(w.dirs[1], path))
	w.succeeds(err)
	w.succeeds(os.CopyFS(older, os.DirFS(buckets[0])))
	w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
	w.start(1)
	w.writeUncompressed(1)
	return func() {
		w.stop(1)
		all, _ := filepath.Glob(filepath.Join(w.dirs[1], "log", "long", "0*"))
		for _, bucket := range all {
			w.succeeds(os.RemoveAll(bucket))
		}
		w.succeeds(os.CopyFS(buckets[0], os.DirFS(older)))
		w.writeFile(1, path, string(manifest))
	}
}

// Goal: an accepted loss never repeats a leader epoch. Method: the same old copy is accepted twice.
func TestAcceptLossTwice(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		putBack, last := w.oldBucket(), uint64(0)
		for range 2 {
			putBack()
			w.start(1)
			w.writeUncompressed(1)
			term := w.acknowledgeLost("[from 12 on]").Term
			if term < last+meta.TermGap {
				w.t.Errorf("term %d follows %d", term, last)
			}
			last = term
		}
	})
}

// Goal: an accepted loss names a partition that has left the damaged class. Method: a short retention after the last write.
func TestAcceptLossOfEarlierClass(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		putBack, change := w.oldBucket(), client.ConfigChange{Topic: "t", Set: map[string]string{"retention.ms": "3600000"}}
		w.succeeds(w.member(1).Client().AlterConfigs(w.t.Context(), change))
		putBack()
		w.start(1)
		w.acknowledgeLost("[from 12 on]")
	})
}
