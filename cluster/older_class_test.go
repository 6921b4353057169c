//go:build node || integration

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// olderClass copies class long of a node, and returns a function that stops the node and puts the copy back.
func (w *trio) olderClass(node int) (putBack func()) {
	class, older := filepath.Join(w.dirs[node], "log", "long"), w.t.TempDir()
	w.stop(node)
	w.succeeds(os.CopyFS(older, os.DirFS(class)))
	w.start(node)
	return func() {
		w.stop(node)
		w.removeFolder(node, "log/long")
		w.succeeds(os.CopyFS(class, os.DirFS(older)))
	}
}

// Goal: an older copy of a whole class is a loss until that is accepted, and none afterwards. Method: a copy that lacks one record.
func TestLossByOlderClass(t *testing.T) {
	withRecords(t, 1, func(w *trio) {
		putBack, accept := w.olderClass(1), false
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = accept })
		w.writeUncompressed(1)
		putBack()
		for range 2 {
			w.start(1)
			if _, err := w.member(1).Client().Produce(w.t.Context(), client.Record{Topic: "t"}); !strings.Contains(fmt.Sprint(err), "accept-loss") {
				w.t.Fatalf("a write: %v", err)
			}
			w.awaitHealth(1, 2, "")
			w.stop(1)
		}
		accept = true
		w.start(1)
		if l := w.acknowledgeLost("[from 12 on]"); l.Term < meta.TermGap {
			w.t.Errorf("no gap before term %d", l.Term)
		}
		w.stop(1)
		accept = false
		w.start(1)
		w.keepsAllBut()
		w.awaitHealth(1, 0, "")
	})
}

// Goal: no partition is recovered onto a node that takes no writes, and the remedy works. Method: two logs have lost a write and are cut,
// and the third lags.
func TestRecoverRejectsReadOnlyClass(t *testing.T) {
	withRecords(t, 3, func(w *trio) {
		w.stop(3)
		w.writeUncompressed(2)
		w.stopNodes(1, 2)
		for n := 1; n <= 2; n++ {
			path := filepath.Join(w.dirs[n], firstBucket, "frames")
			content, err := os.ReadFile(path)
			w.succeeds(err)
			w.succeeds(os.Truncate(path, int64(strings.LastIndex(string(content), string(marked(1, repairedSize))))))
			w.writeFile(n, "recovery/losses.json", withChecksum(`{"reached":{"long":1000}}`))
		}
		recovery := func(want string) {
			w.startTogether(1, 2, 3)
			w.within(time.Minute, want, func() (any, bool) {
				_, err := w.member(1).Client().RecoverPartition(w.t.Context(), client.TopicPartition{Topic: "t"}, true)
				return err, strings.Contains(fmt.Sprint(err), want)
			})
		}
		recovery("--storage-accept-loss")
		if p, losses := w.placed(0), meta.Losses(w.member(1).table.Load()); len(p.Replicas) != 3 || len(losses) > 0 {
			w.t.Fatalf("the rejection has changed something: %+v, %+v", p, losses)
		}
		w.stopNodes(1, 2, 3)
		w.adjust = append(w.adjust, func(n int, c *Config) { c.AcceptLoss = n < 3 })
		recovery("<nil>")
		w.writeUncompressed(1)
	})
}

// Goal: a start without the folder of a class does not hide an older copy. Method: with and without a new log in between.
func TestOlderClassAfterMissingFolder(t *testing.T) {
	for _, accept := range []bool{false, true} {
		withRecords(t, 1, func(w *trio) {
			putBack := w.olderClass(1)
			w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = accept })
			w.writeUncompressed(1)
			w.stop(1)
			w.removeFolder(1, "log/long")
			w.start(1)
			putBack()
			accept = false
			if w.start(1); len(w.member(1).Damage().Lost) != 1 {
				w.t.Errorf("the damage is %+v", w.member(1).Damage())
			}
		})
	}
}

func (w *trio) setTopicConfig(key, value string) {
	w.t.Helper()
	w.succeeds(w.member(1).Client().AlterConfigs(w.t.Context(), client.ConfigChange{Topic: "t", Set: map[string]string{key: value}}))
}

// Goal: an accepted loss includes a partition of which no trace is left in the class. Method: records in class short, which loses
// its bucket or its folder after the topic has changed back.
func TestAcceptLossAfterClassAndBack(t *testing.T) {
	for _, lost := range []string{"log/short/00000001.0", "log/short"} {
		withRecords(t, 1, func(w *trio) {
			w.setTopicConfig("retention.ms", "3600000")
			w.writeUncompressed(3)    // the first may still follow a waiting write into the old class
			<-time.After(time.Minute) // of fake time, in which the commit index is written
			w.setTopicConfig("retention.ms", "-1")
			w.stop(1)
			w.removeFolder(1, lost)
			w.adjust = append(w.adjust, func(_ int, c *Config) { c.AcceptLoss = true })
			w.start(1)
			w.acknowledgeLost("[from 0 on]")
		})
	}
}
