package archive

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// Goal: retention never takes a cluster's newest backup, nor one that it cannot read. Method: a table.
func TestOutdated(t *testing.T) {
	at := func(hour int64) time.Time { return time.Unix(hour*3600, 0) }
	all := []backup.Summary{
		{ID: "?", Damage: "damaged"}, {ID: "x", Cluster: "old", Time: at(1)}, {ID: "y", Cluster: "old", Time: at(2)},
		{ID: "a", Cluster: "new", Time: at(3)}, {ID: "b", Cluster: "new", Time: at(4)}, {ID: "c", Cluster: "new", Time: at(5)},
	}
	for want, o := range map[string]backup.PruneOptions{
		"": {}, "a": {Retention: backup.Retention{Keep: 2}}, "xab": {Retention: backup.Retention{KeepFor: time.Second}},
		"xa":   {Retention: backup.Retention{Keep: 1, KeepFor: 150 * time.Minute}},
		"ab":   {Retention: backup.Retention{Keep: 1}, Cluster: "new"},
		"?xac": {Retention: backup.Retention{Keep: 1}, Delete: []string{"c", "?"}},
	} {
		if got := strings.Join(outdated(all, nil, o, at(6)), ""); got != want {
			t.Errorf("%+v deletes %q, want %q", o, got, want)
		}
	}
}

// Goal: a prune deletes no segment while a backup lives, however long, and only segments once it has died. A backup whose lease
// has lapsed writes no manifest. Method: fake time, and a store that stops taking the backup's renewals.
func TestLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, ctx := new(oddStore), t.Context()
		unused := Segment{To: 1}.Ref(record.TopicPartition{}).Key
		check(t, errors.Join(objectstore.PutBytes(ctx, store, unused, nil), objectstore.PutBytes(ctx, store, "data/foreign", nil)))
		older := manifestOf(t, 1, Log{Epochs: []Epoch{{1, 0}}})
		check(t, WhileBackingUp(ctx, store, nil, func(ctx context.Context, l *Lease) error { return Commit(ctx, store, l, older) }))
		prune := func(after time.Duration, want int) {
			<-time.After(after)
			if p, err := Prune(ctx, store, backup.PruneOptions{}, time.Now()); err != nil || p.Objects != want || p.Deferred != (want == 0) {
				t.Errorf("after %v: %+v, %v", after, p, err)
			}
		}
		err := WhileBackingUp(ctx, store, func() {}, func(held context.Context, l *Lease) error {
			prune(time.Hour, 0)
			store.SetDown(true)
			<-held.Done()
			store.SetDown(false)
			prune(0, 0)
			prune(respectedFor, 1)
			return Commit(ctx, store, l, manifestOf(t, 1, Log{Epochs: []Epoch{{1, 0}}}))
		})
		keys := slices.DeleteFunc(store.Keys(), func(key string) bool { return strings.HasSuffix(key, endedSuffix) })
		if err == nil || !slices.Equal(keys, []string{manifestKey(older.ID), "data/foreign", receiptsDir + older.ID, recentKey}) {
			t.Errorf("left %q, %v", keys, err)
		}
	})
}

// Goal: a backup waits for a running prune, but not for ever for a dead one. Method: its lease stays behind, in fake time.
func TestBackupWaitsForPrune(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, began := new(objectstoretest.Memory), time.Now()
		check(t, objectstore.PutBytes(t.Context(), store, "leases/prune-0123456789abcdef", nil))
		check(t, WhileBackingUp(t.Context(), store, func() {}, func(context.Context, *Lease) error { return nil }))
		if waited := time.Since(began); waited < respectedFor || waited > respectedFor+time.Minute {
			t.Errorf("waited %v", waited)
		}
	})
}

// Goal: a prune deletes nothing while a manifest cannot be read. Method: damage one, and then delete it by its id.
func TestPruneWithDamagedManifest(t *testing.T) {
	store, ctx, m := new(oddStore), t.Context(), manifestOf(t, 1, sampleLog())
	for _, ref := range m.Refs() {
		check(t, objectstore.PutBytes(ctx, store, ref.Key, []byte{0}))
	}
	check(t, WhileBackingUp(ctx, store, nil, func(ctx context.Context, l *Lease) error { return Commit(ctx, store, l, m) }))
	store.Damage(manifestKey(m.ID), -5)
	if _, err := Prune(ctx, store, backup.PruneOptions{}, time.Now()); !errors.Is(err, objectstore.ErrDamaged) || len(store.Keys()) != 5 {
		t.Errorf("left %q, %v", store.Keys(), err)
	}
	o := backup.PruneOptions{Delete: []string{m.ID}, DeleteUnexplained: true}
	if _, err := Prune(ctx, store, o, time.Now()); err != nil || len(store.Keys()) != 1 {
		t.Errorf("left %q, %v", store.Keys(), err)
	}
}

// Goal: unreadable backups do not count towards Keep. Method: the newest two of six.
func TestKeepCountsRestorable(t *testing.T) {
	var all []backup.Summary
	for i, id := range "abcdef" {
		all = append(all, backup.Summary{ID: string(id), Time: time.Unix(int64(i), 0)})
	}
	all[4].Unrestorable, all[5].NeedsKey = "damaged", "k"
	if got := outdated(all, nil, backup.PruneOptions{Retention: backup.Retention{Keep: 3}}, time.Now()); len(got) != 1 {
		t.Errorf("it deletes %q", got)
	}
}
