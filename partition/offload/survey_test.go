package offload

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

type confirmedLeader struct{ Leader }

func (confirmedLeader) Confirm(context.Context) error { return nil }

// taskOf returns the Task of a term that follows term 2 at offset 20.
func taskOf(store *objectstoretest.Memory, term record.Epoch, list *tiered.List) *Task {
	task := New(Ports{ClusterID: "c", Leader: confirmedLeader{}, Objects: store, Logger: slog.New(slog.DiscardHandler)})
	task.View = &segment.View{Epoch: term, Epochs: []segment.EpochStart{{Epoch: 2}, {Epoch: term, Start: 20}}, LogEnd: 99}
	task.list, task.garbage.list = list, list
	return task
}

// Goal: a sweep deletes no object that may be the last copy of its records. Method: one unlisted segment, and a leader that began with
// revision 5 and whose log starts at offset 10.
func TestSweepKeepsOtherHistories(t *testing.T) {
	for name, c := range map[string]struct {
		term                    record.Epoch
		revision                uint64
		base, end               record.Offset
		takenOver, stops, stays bool
	}{
		"abandoned upload":           {term: 3, revision: 5, base: 10, end: 20},
		"one upload of the original": {term: 3, revision: 5, base: 10, end: 21, stops: true, stays: true},
		"given up by a recovery":     {term: 1003, revision: 7, base: 20, end: 30, stays: true},
		"replaced after a recovery":  {term: 1003, revision: 3, base: 5, end: 15, stays: true},
		"expired after a recovery":   {term: 1003, revision: 3, base: 5, end: 10},
		"taken over":                 {term: 3, revision: 7, base: 20, end: 30, takenOver: true},
		"taken over and recovered":   {term: 1003, revision: 7, base: 20, end: 30, takenOver: true, stays: true},
	} {
		store := &objectstoretest.Memory{}
		task := taskOf(store, c.term, &tiered.List{Start: 10, Local: 10, Revision: 9})
		if task.survey.firstRevision = 5; c.takenOver {
			task.TakenOver = time.Now().Add(time.Hour).Unix()
		}
		n := tiered.Name{Dir: task.dir, Base: c.base, Revision: c.revision, Term: 2, ID: segmentfile.NewID()}
		_, err := segmentfile.Put(t.Context(), store, n.Key(), func(*segmentfile.Writer) (segmentfile.Description, error) {
			return segmentfile.Description{ID: n.ID, From: c.base, To: c.end}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		err = task.sweep(t.Context())
		if _, stops := errors.AsType[*Unexplained](err); stops != c.stops || slices.Contains(store.Keys(), n.Key()) != c.stays {
			t.Errorf("%s: %v, with the objects %q", name, err, store.Keys())
		}
	}
}

// Goal: an outage makes no Finding, and a real one reaches the next leader before its pass. Method: scrub a missing segment.
func TestFindingOutlastsItsTerm(t *testing.T) {
	store := &objectstoretest.Memory{}
	list := &tiered.List{Local: 10, Segments: []tiered.Segment{{Name: tiered.Name{Dir: "d/"}, End: 10}}}
	first := taskOf(store, 3, list)
	store.SetDown(true)
	for range scrubAttempts {
		if err := first.scrubSegment(t.Context()); err == nil || len(first.scrub.findings) > 0 {
			t.Fatal(err, first.scrub.findings)
		}
	}
	store.SetDown(false)
	first.scrub.at = 0
	next := taskOf(store, 4, list)
	if err := errors.Join(first.scrubSegment(t.Context()), next.surveyDirectory(t.Context())); err != nil || !next.wantsScrub() {
		t.Fatal(err, store.Keys())
	}
	if err := next.scrubSegment(t.Context()); err != nil || len(next.scrub.findings) != 1 {
		t.Error(err, next.scrub.findings)
	}
}
