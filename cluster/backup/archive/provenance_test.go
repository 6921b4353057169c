package archive

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/objectstore"
)

func (s *tieredSite) uploadOnly() Log {
	<-time.After(time.Second)
	l, err := (&Upload{Store: s.store, Remote: s.remote, Transfer: NewTransfer(0, nil), Cut: s.cut()}).Run(s.Context())
	check(s, err)
	return l
}

// Goal: a hidden backup of 0.3.0 keeps its own segments and those that it shares with a pruned one, until the operator gives them up.
// Method: a manifest without a receipt, which every listing omits.
func TestHiddenBackupWithoutReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		s.disjoint(1)
		s.grow(10, 10)
		hidden := manifestOf(t, 1, s.uploadOnly())
		object, err := Encode(hidden)
		check(t, errors.Join(err, objectstore.PutBytes(t.Context(), s.store, manifestKey(hidden.ID), object)))
		s.store.omit = func(key string) bool { return strings.Contains(key, hidden.ID) }
		for round := range 3 {
			<-time.After(2 * longestBackup)
			s.disjoint(1)
			if p, err := s.prune(1); err != nil || p.Unexplained != 2 || p.Objects != min(round, 1) || s.verify(hidden) != nil {
				t.Fatalf("round %d: %+v, %v", round, p, err)
			}
		}
		p, err := Prune(t.Context(), s.store, backup.PruneOptions{DeleteUnexplained: true}, time.Now())
		if err != nil || p.Objects != 2 || len(s.store.Memory.Keys()) != 5 {
			t.Errorf("%+v, %v; it leaves %q", p, err, s.store.Memory.Keys())
		}
	})
}

// Goal: a bucket that forbids overwriting cannot hide a backup, not even one that has uploaded nothing. Method: every listing omits it,
// also during later backups.
func TestHiddenBackupInLockedBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		s.store.locked = func(key string) bool { return strings.HasPrefix(key, recentKey) }
		s.disjoint(2)
		hidden := s.backUp()
		s.store.omit = func(key string) bool { return strings.Contains(key, hidden.ID) }
		for range 8 {
			if p, err := s.prune(1); err == nil || !strings.Contains(err.Error(), hidden.ID) || s.verify(hidden) != nil {
				t.Fatalf("%+v, %v", p, err)
			}
			s.disjoint(1)
		}
	})
}

// Goal: what an abandoned backup and a deferred prune leave behind is freed. Method: a backup that fails after an hour, beside a prune.
func TestExplainedSegmentsAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		s.disjoint(2)
		_, err := s.prune(2) // deletes the records of their runs
		check(t, err)
		_ = WhileBackingUp(t.Context(), s.store, nil, func(context.Context, *Lease) error {
			<-time.After(time.Hour)
			s.list.Start = s.grow(10, 10).Base
			s.uploadOnly()
			_, err := s.prune(1)
			check(t, err)
			return context.Canceled
		})
		<-time.After(2 * keepRunsFor)
		s.disjoint(1)
		if p, err := s.prune(1); err != nil || p.Objects != 3 || len(s.store.Memory.Keys()) != 4 {
			t.Errorf("%+v, %v; it leaves %q", p, err, s.store.Memory.Keys())
		}
	})
}
