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
			w.writeFile(n, "recovery/losses.json", `{"reached":{"long":1000}}`)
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
