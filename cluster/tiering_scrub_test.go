//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/integration"
)

// failReads makes the GETs of some keys fail.
func (w *tieredNodes) failReads(errs map[string]error) {
	w.store.SetHook(func(_ context.Context, operation, key string) error {
		if operation == "get" {
			return errs[key]
		}
		return nil
	})
}

func (w *tieredNodes) awaitGone(keys ...string) {
	w.t.Helper()
	w.within(5*time.Minute, "the deletion", func() (any, bool) {
		return keys, !slices.ContainsFunc(w.objects(), func(key string) bool { return slices.Contains(keys, key) })
	})
}

// Goal: a damaged, missing or archived segment is uploaded again before its release, and by the scrub; one without its key is neither
// replaced nor released. Method: five segments, of which only the last is readable.
func TestTieringUploadsAgain(t *testing.T) {
	integration.Only(t)
	for name, retention := range map[string]string{"release": "10000", "scrub": "-2"} {
		t.Run(name, func(t *testing.T) {
			withTiering(t, 1, func(w *tieredNodes) {
				w.create(1)
				w.write(20, 1000)
				w.set(eagerTiering + "local.retention.ms=" + retention)
				w.awaitObjects(5)
				keys := w.objects()
				w.store.Damage(keys[0], 100)
				w.must(w.store.Delete(w.t.Context(), keys[1]))
				w.failReads(map[string]error{keys[2]: objectstore.ErrArchived, keys[3]: objectstore.ErrNoKey})
				w.awaitGone(keys[:3]...)
				w.awaitObjects(5)
				if v := w.replica(1, 0).View(); v.LogStart > 12 || !slices.Equal(w.objects()[3:], keys[3:]) {
					w.t.Errorf("the local start is %d, with the objects %q", v.LogStart, w.objects())
				}
				w.failReads(nil)
				w.set(eagerTiering)
				w.awaitReleased()
				w.expect(1, 0)
			})
		})
	}
}

// Goal: without any reader, health names each released segment that cannot be read, until it is repaired or trimmed; the scrub keeps
// its rate, and can be turned off. Method: spoil four segments in four ways.
func TestTieringScrub(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		w.create(1)
		w.write(20, 1000)
		w.set(eagerTiering)
		w.awaitReleased()
		keys := w.objects()
		w.must(w.store.Delete(w.t.Context(), keys[0]))
		w.store.Damage(keys[1], 100)
		w.failReads(map[string]error{keys[2]: objectstore.ErrArchived, keys[3]: objectstore.ErrNoKey})
		before := w.store.Requests("get")
		if <-time.After(70 * time.Second); w.store.Requests("get") > before+2 {
			w.t.Errorf("%d GETs in the time for one segment", w.store.Requests("get")-before)
		}
		<-time.After(time.Minute)
		for _, key := range keys[:4] {
			w.awaitHealth(1, 2, key)
		}
		for _, c := range w.state(1).Checks {
			if line := fmt.Sprint(c); strings.Contains(line, "trim") != (strings.Contains(line, keys[0]) || strings.Contains(line, keys[1])) {
				w.t.Errorf("wrong remedy: %s", line)
			}
		}
		w.failReads(nil)
		w.store.Damage(keys[1], 100)
		_, err := w.member(1).Client().DeleteRecords(w.t.Context(), "t", 0, 4)
		w.must(err)
		<-time.After(time.Minute)
		w.awaitHealth(1, 0, "")

		w.adjust = append(w.adjust, func(_ int, c *Config) { c.ObjectStore.ScrubRate = -1 })
		w.restart(1, w.store)
		if <-time.After(2 * time.Minute); w.member(1).remote.Tiering.Totals().ScrubbedBytes > 0 {
			w.t.Error("it scrubs although that is turned off")
		}
	})
}

// Goal: uploads, releases and retention work in a bucket that forbids overwriting and deleting; health says why objects stay, and they
// go when the lock ends. Method: deny every PUT and DELETE of an existing key, also across a restart.
func TestTieringLockedBucket(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		w.store.SetHook(func(_ context.Context, operation, key string) error {
			if (operation == "put" || operation == "delete") && slices.Contains(w.store.Keys(), key) {
				return objectstore.ErrDenied
			}
			return nil
		})
		w.create(1)
		w.set(eagerTiering)
		w.write(8, 1000)
		w.awaitReleased()
		w.restart(1, w.store)
		<-time.After(time.Minute) // the probe is repeated meanwhile
		w.awaitHealth(1, 0, "")
		trimmed := w.objects()
		_, err := w.member(1).Client().DeleteRecords(w.t.Context(), "t", 0, 8)
		w.must(err)
		w.awaitHealth(1, 1, "denies deletions")
		w.write(4, 1000)
		w.awaitViews("the release", func(v *segment.View) bool { return v.LogStart == 12 })
		w.expect(1, 8)
		w.store.SetHook(nil)
		w.awaitGone(trimmed...)
		w.awaitHealth(1, 0, "")
	})
}
