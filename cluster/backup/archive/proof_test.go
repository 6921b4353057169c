package archive

import (
	"context"
	"errors"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/objectstore"
)

func (s *tieredSite) prune(keep int) (backup.Pruned, error) {
	return Prune(s.Context(), s.store, backup.PruneOptions{Retention: backup.Retention{Keep: keep}}, time.Now())
}

// Goal: no listing that omits manifests makes a prune delete anything. Method: every subset of three backups is omitted from the first,
// the second or every listing, with and without its receipts. The control omits nothing.
func TestPruneWithOmittedManifests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		all, before := s.disjoint(3), s.store.Keys()
		for variant := range 7 * 3 * 2 {
			subset, listings, receipts, seen := 1+variant%7, 1+variant/7%3, variant >= 21, map[string]int{}
			s.store.omit = func(key string) bool {
				i := slices.IndexFunc(all, func(m *Manifest) bool { return strings.Contains(key, m.ID) })
				seen[key]++
				return i >= 0 && subset>>i&1 == 1 && listings&seen[key] != 0 && (receipts || strings.HasPrefix(key, manifestsDir))
			}
			p, err := s.prune(24)
			if !slices.Equal(s.store.Keys(), before) || err == nil {
				t.Fatalf("backups %03b, listings %02b, receipts %t: %+v, %v", subset, listings, receipts, p, err)
			}
		}
		s.store.omit = nil
		if p, err := s.prune(1); err != nil || p.Objects != 2 || len(s.store.Keys()) != 4 {
			t.Errorf("the control: %+v, %v; it leaves %q", p, err, s.store.Keys())
		}
	})
}

// Goal: kept backups stay whole whatever listings omit. Method: seeded backups, trims, and prunes that miss a third of all keys.
func TestPruneWithRandomOmissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deleted := 0
		for seed := range uint64(40) {
			s, random := newTieredSite(t), rand.New(rand.NewPCG(seed, 0))
			for range 6 {
				if added := s.grow(2, 1); random.IntN(2) == 0 {
					s.list.Start = added.Base
				}
				last := s.backUp()
				s.store.omit = func(string) bool { return random.IntN(3) == 0 }
				p, _ := s.prune(1 + random.IntN(2))
				s.store.omit, deleted = nil, deleted+p.Objects
				all, err := Survey(t.Context(), s.store)
				broken := slices.ContainsFunc(all, func(b backup.Summary) bool { return b.Unrestorable != "" })
				if err != nil || all[len(all)-1].ID != last.ID || broken {
					t.Fatalf("seed %d: %+v, %v", seed, all, err)
				}
			}
		}
		if deleted == 0 {
			t.Error("no prune has deleted anything")
		}
	})
}

// Goal: a listing that hides a running backup lets no prune delete segments. Method: omit all leases always, or the backup's once.
func TestPruneWithOmittedLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		s.disjoint(2)
		check(t, WhileBackingUp(t.Context(), s.store, nil, func(_ context.Context, l *Lease) error {
			s.store.omit = func(key string) bool { return strings.HasPrefix(key, leasesDir) }
			if p, err := s.prune(1); err == nil {
				t.Errorf("without any lease: %+v", p)
			}
			seen := map[string]int{}
			s.store.omit = func(key string) bool { seen[key]++; return key == l.Key() && seen[key] == 1 }
			p, err := s.prune(1)
			if !p.Deferred || p.Objects > 0 {
				t.Errorf("without the backup's lease: %+v", p)
			}
			return err
		}))
	})
}

// Goal: a long backup holds its lease in a locked bucket, also against 0.3.0, and nobody waits once it has ended. A locked manifest
// keeps its segments. Method: fake time, and the rule by which 0.3.0 finds leases.
func TestLockedBucket(t *testing.T) {
	released := regexp.MustCompile(`^leases/backup-[0-9a-f]{16}$`)
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		s.store.locked = func(key string) bool { return !strings.HasPrefix(key, dataDir) }
		all := s.disjoint(2)
		check(t, WhileBackingUp(t.Context(), s.store, nil, func(ctx context.Context, l *Lease) error {
			<-time.After(time.Hour)
			if o, err := s.store.Stat(ctx, l.Key()); err != nil || !released.MatchString(o.Key) || time.Since(o.Modified) > time.Minute {
				t.Errorf("0.3.0 ignores %+v: %v", o, err)
			}
			if p, err := s.prune(1); !errors.Is(err, objectstore.ErrDenied) || !p.Deferred {
				t.Errorf("beside the backup: %+v, %v", p, err)
			}
			return l.Check()
		}))
		if p, err := s.prune(1); !errors.Is(err, objectstore.ErrDenied) || p.Deferred || p.Locked != 1 || len(p.Backups)+p.Objects > 0 {
			t.Errorf("after the backup: %+v, %v", p, err)
		}
		check(t, s.verify(all[0]))
		s.backUp()
		<-time.After(time.Hour)
		s.store.locked = nil
		if _, err := s.prune(1); err != nil || len(s.store.Keys()) != 4 {
			t.Errorf("after the lock: %q, %v", s.store.Keys(), err)
		}
	})
}

// Goal: partial and damaged backups never displace a better one. Method: histories, oldest first, of complete (c) and damaged (d)
// backups, of those that lack the topics e (e), e and x (u), x (x) or y (y), and with damage to x: early (p), late (h), both (q).
// Those in upper case must stay.
func TestRetentionKeepsTheBest(t *testing.T) {
	lacks := func(why backup.Reason, to int64, topics ...string) backup.Summary {
		s := backup.Summary{Partial: &backup.Partial{}}
		for _, topic := range topics {
			s.Partial.Missing = append(s.Partial.Missing, backup.Missing{Topic: topic, To: to, Reason: why})
		}
		return s
	}
	kinds := map[rune]backup.Summary{
		'd': {Unrestorable: "x"}, 'e': lacks(backup.Excluded, 1, "e"), 'u': lacks(backup.Excluded, 2, "e", "x"),
		'x': lacks(backup.Unavailable, -1, "x"), 'y': lacks(backup.Unavailable, -1, "y"),
		'p': lacks(backup.Damaged, 1, "x"), 'q': lacks(backup.Damaged, 9, "x"),
		'h': {Partial: &backup.Partial{Missing: []backup.Missing{{Topic: "x", From: 4, To: 9, Reason: backup.Damaged}}}},
	}
	for _, history := range []string{"cCuuU", "cCeEuU", "cCDDD", "cuedC", "DDuU", "uUDD", "eEU", "uE", "cCyxXyY", "pPqQxX", "xqP", "qhHP"} {
		var all []backup.Summary
		for i, kind := range strings.ToLower(history) {
			all = append(all, kinds[kind])
			all[i].ID, all[i].Time = history[i:i+1], time.Unix(int64(i), 0)
		}
		got := strings.Join(outdated(all, nil, backup.PruneOptions{Retention: backup.Retention{Keep: 1}}, time.Now()), "")
		if got != regexp.MustCompile("[A-Z]").ReplaceAllString(history, "") {
			t.Errorf("of %s it deletes %s", history, got)
		}
	}
}

// Goal: the newest backup is unambiguous only if its cluster has replaced the other one. Method: a second cluster that was restored
// after or before the first one's last backup, or that has other topics.
func TestSuccession(t *testing.T) {
	before, after := manifestOf(t, 1, sampleLog()), manifestOf(t, 1, sampleLog())
	after.Time = before.Time.Add(time.Hour)
	succeeds := func(restored time.Duration) bool {
		after.Table.ClusterID = before.NewClusterID(backup.RestoreOptions{}, "", before.Time.Add(restored))
		return after.succeeds(before)
	}
	successor, rehearsal := succeeds(time.Minute), succeeds(-time.Minute)
	clear(after.Table.ByID)
	if stranger := succeeds(time.Minute); !successor || rehearsal || stranger {
		t.Errorf("successor %t, rehearsal %t, stranger %t", successor, rehearsal, stranger)
	}
}

// Goal: 0.3.0 reads complete backups and refuses partial ones, and a manifest cannot lack what it has. Method: the header's version.
func TestPartialManifest(t *testing.T) {
	for header, missing := range map[string][]backup.Missing{
		"millstream-backup 1 ": nil, "millstream-backup 2 ": {{Topic: "t", To: 2, Reason: backup.Damaged}},
	} {
		m, store := manifestOf(t, 1, sampleLog()), new(oddStore)
		m.Missing = missing
		object, err := Encode(m)
		check(t, err)
		check(t, objectstore.PutBytes(t.Context(), store, manifestKey(m.ID), object))
		if got, err := Open(t.Context(), store, ""); err != nil || !slices.Equal(got.Missing, missing) || string(object[:len(header)]) != header {
			t.Errorf("%.30q: %+v, %v", object, got, err)
		}
		for _, wrong := range []backup.Missing{{Topic: "t", To: 3}, {Topic: "t", Partition: 1}, {Topic: "t", Partition: -1}, {Topic: "x"}} {
			if m.Missing = []backup.Missing{wrong}; m.validate() == nil {
				t.Errorf("%+v passes", wrong)
			}
		}
	}
}
