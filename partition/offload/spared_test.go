package offload

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// putEmpty stores a segment of term 2 and revision 5.
func putEmpty(t *testing.T, store objectstore.Store, dir string, from, to record.Offset) tiered.Segment {
	n := tiered.Name{Dir: dir, Base: from, Revision: 5, Term: 2, ID: segmentfile.NewID()}
	footer, err := segmentfile.Put(t.Context(), store, n.Key(), func(*segmentfile.Writer) (segmentfile.Description, error) {
		return segmentfile.Description{ID: n.ID, From: from, To: to}, nil
	})
	must(t, err)
	return segmentOf(n, footer, 0)
}

// sweepAt sweeps as a later leader, whose log begins at an offset, and returns what it reports.
func sweepAt(t *testing.T, store *objectstoretest.Memory, term record.Epoch, start record.Offset) string {
	task := taskOf(store, term, &tiered.List{Start: start, Local: start, Revision: 9, Enabled: true})
	task.survey.firstRevision = 9
	must(t, task.surveyDirectory(t.Context()), task.sweep(t.Context()))
	return task.describeSpared()
}

// Goal: an unlisted object that cannot be read stays and is reported, also by later leaders, and goes once it proves expired. Method: its
// base is before the log's start; with and without a recovery.
func TestUnreadableObjectIsSpared(t *testing.T) {
	for _, cause := range []error{objectstore.ErrArchived, objectstore.ErrNoKey, objectstore.ErrDamaged} {
		for _, term := range []record.Epoch{3, 1003} {
			store := &objectstoretest.Memory{}
			first := taskOf(store, term, &tiered.List{Revision: 5})
			first.survey.firstRevision = 5
			key := putEmpty(t, store, first.dir, 5, 10).Key()
			store.SetHook(func(_ context.Context, operation, _ string) error { return map[string]error{"get": cause}[operation] })
			must(t, first.surveyDirectory(t.Context()))
			if says := sweepAt(t, store, term+1, 10); !strings.Contains(says, key) || !slices.Contains(store.Keys(), key) {
				t.Errorf("%v in term %d: %q, with %q", cause, term, says, store.Keys())
			}
			store.SetHook(nil)
			if says := sweepAt(t, store, term+1, 10); says != "" || len(store.Keys()) > 0 {
				t.Errorf("readable in term %d: %q, with %q", term, says, store.Keys())
			}
		}
	}
}

// Goal: a page is spared by its end too. Method: one of the offsets [5, 15) from before a recovery.
func TestPageIsSpared(t *testing.T) {
	store := &objectstoretest.Memory{}
	n := tiered.Name{Dir: taskOf(store, 3, nil).dir, Base: 5, Term: 2}
	page, object := tiered.NewPage(n, []tiered.Segment{putEmpty(t, &objectstoretest.Memory{}, n.Dir, 5, 15)})
	must(t, objectstore.PutBytes(t.Context(), store, page.Key(), object))
	if before, after := sweepAt(t, store, 1003, 14), sweepAt(t, store, 1003, 15); before == "" || after != "" || len(store.Keys()) > 0 {
		t.Errorf("%q, then %q, with %q", before, after, store.Keys())
	}
}

// Goal: what a crash leaves causes no warning, unless an erasure misses it. Method: erase beside and in the offsets [10, 15).
func TestErasureMissesDoubtfulObject(t *testing.T) {
	store := &objectstoretest.Memory{}
	first := taskOf(store, 3, &tiered.List{Revision: 5})
	first.survey.firstRevision, first.p.Started = 5, time.Now().Add(time.Hour)
	key := putEmpty(t, store, first.dir, 10, 15).Key()
	must(t, first.surveyDirectory(t.Context()), first.markErased(t.Context(), []record.Offset{9, 15}))
	if says := sweepAt(t, store, 4, 0); says != "" {
		t.Error(says)
	}
	must(t, first.markErased(t.Context(), []record.Offset{9, 14}))
	if says := sweepAt(t, store, 4, 0); !strings.Contains(says, key+" may still hold erased") {
		t.Errorf("%q, with %q", says, store.Keys())
	}
	if says := sweepAt(t, store, 4, 15); says != "" || len(store.Keys()) > 0 {
		t.Errorf("%q, with %q", says, store.Keys())
	}
}

type applyingLeader struct {
	confirmedLeader
	list *tiered.List
}

func (l *applyingLeader) Change(_ context.Context, c tiered.Change) (*tiered.List, error) {
	l.list = l.list.Apply(l.list.Index+1, 3, c)
	return l.list, nil
}

// Goal: an erased record that stays below the cluster's earlier id is reported. Method: erase in such a segment, and sweep.
func TestErasureMissesEarlierCluster(t *testing.T) {
	store := &objectstoretest.Memory{}
	old := putEmpty(t, store, "tiered/earlier/", 0, 10)
	leader := &applyingLeader{list: &tiered.List{Enabled: true, Revision: 6, Segments: []tiered.Segment{old}, Erasures: []record.Offset{4}}}
	task := taskOf(store, 3, leader.list)
	task.p.Leader, task.p.NewID = leader, segmentfile.NewID
	must(t, task.erase(t.Context()))
	if says := sweepAt(t, store, 4, 0); !strings.Contains(says, old.Key()) {
		t.Errorf("%q, with %q", says, store.Keys())
	}
}

// Goal: given-up objects are reported although the list does not make them obsolete. Method: a new list, and one that lags.
func TestObjectsAheadOfTheListAreReported(t *testing.T) {
	for _, list := range []*tiered.List{{Revision: 9, Since: 1003}, {Revision: 4}} {
		store := &objectstoretest.Memory{}
		task := taskOf(store, 1003, list)
		key := putEmpty(t, store, task.dir, 5, 10).Key()
		must(t, task.sweep(t.Context()))
		if says := task.describeSpared(); !strings.Contains(says, key) || len(store.Keys()) != 1 {
			t.Errorf("%+v: %q, with %q", list, says, store.Keys())
		}
	}
}

// Goal: without a scrub, a later leader reports a removed key for as long as it is needed. Method: only the first has a trigger; the
// marked segment expires before the third, and the key is back for the fourth.
func TestAuditOutlastsItsTerm(t *testing.T) {
	store := &objectstoretest.Memory{}
	segments := []tiered.Segment{putEmpty(t, store, "d/", 0, 5), putEmpty(t, store, "d/", 5, 10)}
	findings := func(trigger int64, segments []tiered.Segment) int {
		task := taskOf(store, 3, &tiered.List{Start: segments[0].Base, Local: 10, Segments: segments})
		task.AuditTrigger, task.p.Scrub.RecheckMs = trigger, 1
		for must(t, task.surveyDirectory(t.Context())); task.auditDue(); {
			must(t, task.auditSegments(t.Context()))
		}
		return len(task.Status().Findings)
	}
	store.SetHook(func(_ context.Context, operation, _ string) error {
		return map[string]error{"get": objectstore.ErrNoKey}[operation]
	})
	got := []int{findings(1, segments), findings(0, segments), findings(0, segments[1:])}
	store.SetHook(nil)
	if got = append(got, findings(0, segments)); !slices.Equal(got, []int{1, 1, 1, 0}) {
		t.Error(got)
	}
}
