//go:build (node || integration) && unix

package cluster

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/integration"
)

// The ways to copy a data directory.
const (
	fileCopy     = "files"
	volumeCopy   = "snapshot"      // it keeps the inodes
	earlierBuild = "earlier build" // it has no start token
)

// stoppedCluster is the data directories of all nodes, and the records in them.
type stoppedCluster struct {
	dirs    map[int]string
	written map[int32][][]byte
}

func (w *tieredNodes) stopAll() stoppedCluster {
	w.client.Close()
	for n := 1; n <= w.size; n++ {
		w.stop(n)
	}
	<-time.After(2 * time.Second) // takeovers go by whole seconds
	return stoppedCluster{maps.Clone(w.dirs), maps.Clone(w.written)}
}

func (w *tieredNodes) startAll(c stoppedCluster) {
	w.dirs, w.written = c.dirs, c.written
	var starting sync.WaitGroup
	for n := range c.dirs {
		starting.Go(func() { w.start(n) })
	}
	starting.Wait()
	w.client = w.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	w.t.Cleanup(w.client.Close)
}

func (w *tieredNodes) copyDir(from, how string) string {
	to := w.t.TempDir()
	w.must(os.CopyFS(to, os.DirFS(from)))
	switch anchor := filepath.Join("tiering", "anchor"); how {
	case volumeCopy:
		w.must(os.Remove(filepath.Join(to, "tiering", "stamp.json")))
		w.must(os.Remove(filepath.Join(to, anchor)))
		w.must(os.Link(filepath.Join(from, anchor), filepath.Join(to, anchor)))
	case earlierBuild:
		w.must(os.RemoveAll(filepath.Join(to, "tiering")))
	}
	return to
}

// fork tiers eight records, stops the cluster and copies it.
func (w *tieredNodes) fork(how string) (original, copied stoppedCluster) {
	w.create(1)
	w.set(eagerTiering)
	w.write(8, 1000)
	w.awaitReleased()
	original = w.stopAll()
	copied = stoppedCluster{map[int]string{}, maps.Clone(original.written)}
	for n, dir := range original.dirs {
		copied.dirs[n] = w.copyDir(dir, how)
	}
	if how == earlierBuild {
		w.forgetStarts(original)
	}
	return original, copied
}

// forgetStarts leaves a cluster and its store as 0.3.0 would have.
func (w *tieredNodes) forgetStarts(c stoppedCluster) {
	for _, dir := range c.dirs {
		w.must(os.RemoveAll(filepath.Join(dir, "tiering")))
	}
	for _, key := range w.markers("starts") {
		w.must(w.store.Delete(w.t.Context(), key))
	}
}

func (w *tieredNodes) markers(kind string) []string {
	return slices.DeleteFunc(w.store.Keys(), func(key string) bool { return !strings.Contains(key, "/"+kind+"/") })
}

// goOn runs a cluster until it has tiered more records.
func (w *tieredNodes) goOn(c stoppedCluster, records int) stoppedCluster {
	w.startAll(c)
	w.write(records, 1000)
	w.awaitReleased()
	w.awaitHealth(1, 0, "")
	w.expect(1, 0)
	return w.stopAll()
}

// Goal: a copy of a stopped node changes no object and says why, and the original goes on unharmed. Method: the copy writes, restarts,
// advances its revision, expires everything and deletes the topic.
func TestTieringCopyLeavesObjectsAlone(t *testing.T) {
	integration.Only(t)
	for _, c := range []struct {
		how, says string
		runsFirst bool
	}{
		{fileCopy, "is a copy", true}, {fileCopy, "is a copy", false},
		{volumeCopy, "has run since", false}, {earlierBuild, "later revision", false},
	} {
		t.Run(c.how, func(t *testing.T) {
			withTiering(t, 1, func(w *tieredNodes) {
				original, copied := w.fork(c.how)
				if !c.runsFirst {
					original = w.goOn(original, 4)
				}
				if c.how == earlierBuild {
					w.forgetStarts(original)
				}
				before := w.objects()
				w.startAll(copied)
				w.write(12, 1000)
				w.awaitHealth(1, 1, c.says)
				w.expect(1, 0)
				for _, settings := range []string{"retention.ms=1000", "remote.storage.enable=false remote.log.delete.on.disable=true", eagerTiering} {
					w.set(settings)
					<-time.After(10 * time.Second)
				}
				w.restart(1, w.store)
				<-time.After(10 * time.Second)
				w.must(w.member(1).Client().DeleteTopic(w.t.Context(), "t"))
				<-time.After(75 * time.Second)
				if w.awaitHealth(1, 1, "--object-store-take-over"); !slices.Equal(w.objects(), before) {
					w.t.Errorf("the objects were %q, and are %q", before, w.objects())
				}
				if w.stopAll(); c.how == earlierBuild { // the original does not look for the copy's token
					w.forgetStarts(original)
				}
				w.goOn(original, 4)
			})
		})
	}
}

// Goal: the restart of one node makes a snapshot the successor, which removes the other history; the original then stops. Method: three
// nodes.
func TestTieringTakeOver(t *testing.T) {
	integration.Only(t)
	withTiering(t, 3, func(w *tieredNodes) {
		original, copied := w.fork(volumeCopy)
		original = w.goOn(original, 4)
		abandoned := w.objects()[len(w.objects())-1]
		w.startAll(copied)
		w.awaitHealth(2, 1, "has run since")
		w.takeOver()
		w.write(8, 1000)
		w.awaitReleased()
		w.goOn(w.stopAll(), 4)
		w.startAll(stoppedCluster{w.dirs, w.written})
		w.within(time.Minute, "the sweep", func() (any, bool) { return w.objects(), !slices.Contains(w.objects(), abandoned) })
		w.stopAll()
		w.startAll(original)
		w.awaitHealth(3, 1, "has taken them over")
	})
}

// Goal: harmless copies need no takeover. Method: move one node of three to another directory; give a copy its own copy of the objects.
func TestTieringHarmlessCopies(t *testing.T) {
	integration.Only(t)
	withTiering(t, 3, func(w *tieredNodes) {
		original, copied := w.fork(fileCopy)
		own := &objectstoretest.Memory{}
		for _, key := range w.store.Keys() {
			w.must(own.Copy(w.t.Context(), key, w.store, key))
		}
		w.startAll(original)
		w.write(4, 1000)
		w.awaitReleased()
		w.stop(3)
		w.dirs[3] = w.copyDir(w.dirs[3], fileCopy)
		w.start(3)
		w.within(time.Minute, "node 3", func() (any, bool) { r := w.member(3).remote.Report(); return r, r.Owner })
		w.stopAll()

		w.startAll(copied)
		w.awaitHealth(1, 1, "is a copy")
		copied, folder := w.stopAll(), w.t.TempDir()
		store, err := ObjectStore{}.Opener().Open(folder)
		w.must(err)
		for _, key := range own.Keys() {
			w.must(store.Copy(w.t.Context(), key, own, key))
		}
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.ObjectStore.URL = folder })
		w.goOn(copied, 4)
	})
}

// Goal: one node may move to another disk while the whole cluster is down. Method: copy the files of one of three.
func TestTieringNodeMovesWhileDown(t *testing.T) {
	integration.Only(t)
	withTiering(t, 3, func(w *tieredNodes) {
		original, copied := w.fork(fileCopy)
		original.dirs[3] = copied.dirs[3]
		w.goOn(original, 4)
	})
}
