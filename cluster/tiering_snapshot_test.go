//go:build (node || integration) && unix

package cluster

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
	"github.com/millstream-io/millstream/tests/integration"
)

func (w *tieredNodes) trim(to record.Offset) {
	_, err := w.member(1).Client().DeleteRecords(w.t.Context(), "t", 0, to)
	w.must(err)
}

func (w *tieredNodes) withoutScrub() {
	w.adjust = append(w.adjust, func(_ int, c *Config) { c.ObjectStore.ScrubRate = -1 })
}

// forkBeforeUpload takes a snapshot of a running node that has yet to upload offset 8. The original then gets more records, uploads one
// segment, whose key is returned, and stops.
func (w *tieredNodes) forkBeforeUpload(more int) (original, snapshot stoppedCluster, key string) {
	w.create(1)
	w.set(eagerTiering)
	w.write(8, 1000)
	w.awaitReleased()
	w.write(1, 1000)
	synctest.Wait()
	snapshot = stoppedCluster{map[int]string{1: w.copyDir(w.dirs[1], volumeCopy)}, maps.Clone(w.written)}
	w.write(more, 1000)
	w.awaitReleased()
	return w.stopAll(), snapshot, w.objects()[2]
}

// Goal: after a snapshot has run first, the original says so at its start, names what is missing without a scrub, and can go on.
// Method: the snapshot uploads nothing, so only the token shows it, and deletes the oldest segment; the next one goes later.
func TestTieringSnapshotRunsFirst(t *testing.T) {
	integration.Only(t)
	for _, how := range []string{volumeCopy, earlierBuild} {
		t.Run(how, func(t *testing.T) {
			withTiering(t, 1, func(w *tieredNodes) {
				w.withoutScrub()
				original, copied := w.fork(how)
				keys := w.objects()
				w.startAll(copied)
				w.trim(4)
				w.awaitGone(keys[0])
				w.stopAll()
				w.startAll(original)
				w.awaitHealth(1, 2, "has run since")
				w.awaitHealth(1, 2, keys[0])
				w.must(w.store.Delete(w.t.Context(), keys[1]))
				<-time.After(time.Minute)
				w.awaitHealth(1, 2, "offsets 0 to 7")
				w.takeOver()
				w.awaitHealth(1, 2, "offsets 0 to 7")
				w.trim(8)
				w.write(4, 1000)
				w.awaitReleased()
				w.awaitHealth(1, 0, "")
				w.expect(1, 8)
			})
		})
	}
}

// Goal: a snapshot that runs first keeps the original's last upload, although it has those records itself. Method: two terms with sweeps.
func TestTieringSnapshotKeepsLastUpload(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		original, snapshot, _ := w.forkBeforeUpload(0)
		w.startAll(w.goOn(snapshot, 4))
		<-time.After(time.Minute)
		w.awaitHealth(1, 0, "")
		w.stopAll()
		w.startAll(original)
		w.awaitHealth(1, 1, "has run since")
		w.expect(1, 0)
		w.takeOver()
		w.goOn(w.stopAll(), 8)
	})
}

// Goal: health names a spared object with an erased record, also after a restart, until it is gone; its markers go too. Method: each
// way to remove it.
func TestTieringSparedObject(t *testing.T) {
	integration.Only(t)
	for name, remedy := range map[string]func(w *tieredNodes, key string){
		"by hand":  func(w *tieredNodes, key string) { w.must(w.store.Delete(w.t.Context(), key)) },
		"takeover": func(w *tieredNodes, _ string) { w.takeOver() },
		"topic":    func(w *tieredNodes, _ string) { w.must(w.member(1).Client().DeleteTopic(w.t.Context(), "t")) },
		"topic without objects": func(w *tieredNodes, _ string) {
			w.must(w.member(1).Client().DeleteTopic(w.t.Context(), "t"))
			for _, key := range w.objects() {
				w.must(w.store.Delete(w.t.Context(), key))
			}
			w.restart(1, w.store)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTiering(t, 1, func(w *tieredNodes) {
				_, crashed, key := w.forkBeforeUpload(0)
				w.startAll(crashed)
				w.awaitReleased()
				_, err := own.Ask(w.t.Context(), *w.replica(1, 0).Ref(), time.Now().Add(time.Second), partition.Erase{Offset: 8})
				w.must(err)
				w.awaitHealth(1, 1, key+" may still hold erased")
				w.restart(1, w.store)
				w.awaitHealth(1, 1, key+" may still hold erased")
				remedy(w, key)
				w.awaitGone(key)
				w.within(3*time.Minute, "no markers", func() (any, bool) { return w.store.Keys(), len(w.markers("suspects")) == 0 })
				w.awaitHealth(1, 0, "")
			})
		})
	}
}

// Goal: health names a power cut that took uploaded records, and its remedy works. Method: go back to the files from before the last
// record, which is what a disk keeps with flush.policy=interval if the power fails between an upload and its commit.
func TestTieringPowerCut(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		_, survived, key := w.forkBeforeUpload(1)
		w.startAll(survived)
		w.write(2, 500)
		w.awaitHealth(1, 1, "flush.policy=interval")
		w.awaitHealth(1, 1, "--object-store-take-over")
		w.takeOver()
		w.awaitGone(key)
		w.goOn(w.stopAll(), 4)
	})
}

// Goal: health names a removed key without a scrub or a reader, and the manual's rule holds: no key is needed once the log's start has
// reached the end that it had at the rotation. Method: eight records with each of three keys; remove the second, also while stopped.
func TestTieringRemovedKey(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		file, keys := filepath.Join(w.t.TempDir(), "keys"), []encrypted.Key{encrypted.NewKey(), encrypted.NewKey(), encrypted.NewKey()}
		use := func(keys ...encrypted.Key) {
			var text []byte
			for _, k := range slices.Backward(keys) {
				text = append(text, k.Line()+"\n"...)
			}
			w.must(os.WriteFile(file, text, 0o600))
		}
		use(keys[0])
		w.withoutScrub()
		w.adjust = append(w.adjust, func(_ int, c *Config) { c.ObjectStore.KeyFile = file })
		w.restart(1, w.store)
		w.create(1)
		w.set(eagerTiering)
		for n := range keys {
			use(keys[:n+1]...)
			w.write(8, 1000)
			w.awaitReleased()
		}
		use(keys[0], keys[2])
		w.awaitHealth(1, 2, keys[1].ID())
		use(keys...)
		<-time.After(time.Minute)
		w.awaitHealth(1, 0, "")

		<-time.After(time.Hour) // until the node has forgotten that removal
		w.stop(1)
		use(keys[0], keys[2])
		w.start(1)
		w.awaitHealth(1, 2, "offsets 8 to 15")
		w.trim(16)
		use(keys[2])
		w.awaitObjects(2)
		w.awaitHealth(1, 0, "")
		w.expect(1, 16)
	})
}
