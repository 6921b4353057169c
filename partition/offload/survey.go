package offload

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// A copy of a cluster has the same directories in the store as its original. A survey lists the partition's directory for objects that
// this log cannot have written. It precedes all other use of the store in a term, and the first deletion of each sweep.
//
// A leader of term 7 that began with revision 20 and is at 23 can explain:
//
//	term < 7   revisions below 20; and 20 as an abandoned upload, if this log had its offsets when that term ended
//	term 7     revisions up to 23, once it has written anything
//	term > 7   nothing, if its peers confirm after the listing that it still leads
//
// A recovery gives up an unknown part of the log, so it explains all earlier objects. Sweeps spare those: see spare.
type survey struct {
	clean         bool   // the last one was complete, and could explain every object
	firstRevision uint64 // of the list when the Task began
	wrote         bool
}

// Unexplained is the error of a job that has found an object of another history of the partition.
type Unexplained struct {
	objectstore.Object
	lastUpload bool // it continues this list, with records that the log lacks
}

// Error names the object.
func (u *Unexplained) Error() string {
	if u.lastUpload {
		return fmt.Sprintf("object %s has later offsets than the partition's log. If there is no copy, a power cut has taken these "+
			"records from a topic with flush.policy=interval; the takeover resolves that too, and deletes the object", u.Key)
	}
	return fmt.Sprintf("object %s has a later revision or term than the partition's log", u.Key)
}

func (t *Task) surveyDue() bool { return t.list != nil && t.p.Objects != nil && !t.survey.clean }

func (t *Task) surveyDirectory(ctx context.Context) error {
	err := t.eachObject(ctx, func(storedObject) (bool, error) { return true, nil })
	if err == nil && !t.survey.clean {
		err = t.loadSuspects(ctx)
	}
	t.survey.clean = err == nil
	return err
}

// storedObject is an object that a listing has shown.
type storedObject struct {
	tiered.Name
	takenOver bool // the operator has accepted its deletion, whoever wrote it
	inherited bool // it is older than this process
}

// eachObject visits the partition's objects while visit returns true. It ends at one that it cannot explain.
func (t *Task) eachObject(ctx context.Context, visit func(storedObject) (bool, error)) error {
	for object, err := range t.p.Objects.List(ctx, t.dir) {
		if err != nil {
			return err
		}
		n, ok := tiered.ParseKey(object.Key)
		if !ok || n.Dir != t.dir {
			continue
		}
		o := storedObject{n, t.TakenOver > 0 && object.Modified.Unix() <= t.TakenOver, object.Modified.Before(t.p.Started)}
		if explained, err := t.explains(ctx, o); err != nil {
			return err
		} else if !explained {
			t.survey.clean = false
			if err := t.p.Leader.Confirm(ctx); err != nil {
				return err
			}
			return &Unexplained{object, n.Term < t.View.Epoch && n.Revision == t.survey.firstRevision}
		}
		if more, err := visit(o); err != nil || !more {
			return err
		}
	}
	return nil
}

func (t *Task) explains(ctx context.Context, o storedObject) (bool, error) {
	switch {
	case o.takenOver:
		return true, nil
	case o.Term >= t.View.Epoch:
		return o.Term == t.View.Epoch && (t.survey.wrote || t.p.Resumed) && o.Revision <= t.list.Revision, nil
	case o.Term < t.list.Since || t.beforeRecovery(o.Name):
		return true, nil
	case o.Revision != t.survey.firstRevision:
		return o.Revision < t.survey.firstRevision, nil
	}
	later, err := t.reaches(ctx, o.Name, t.endOfTerm(o.Term))
	if unreadable(err) || err == nil && !later && o.inherited { // the original of a snapshot may have listed it, and then stopped
		return true, t.mark(ctx, doubtfulDir, o.Name)
	}
	return !later, err
}

// endOfTerm returns an offset that this log had not passed when an earlier term ended.
func (t *Task) endOfTerm(term record.Epoch) record.Offset {
	for _, e := range t.View.Epochs {
		if e.Epoch > term {
			return max(e.Start, t.list.Start) // the epochs of deleted records are forgotten
		}
	}
	return t.View.LogEnd
}

// beforeRecovery reports whether a leader wrote the object before a gap in the terms. Those of term 0 are from a restore.
func (t *Task) beforeRecovery(n tiered.Name) bool {
	return n.Term > 0 && t.View.Epoch-n.Term > meta.TermGap/2
}

// reaches reports whether an object exists, and has offsets from one on. If the error is unreadable, nobody can tell.
func (t *Task) reaches(ctx context.Context, n tiered.Name, from record.Offset) (bool, error) {
	if n.Base >= from {
		return true, nil
	}
	reaches := false
	object, err := t.p.Objects.Stat(ctx, n.Key())
	switch {
	case err != nil:
	case n.Level > 0:
		reaches, err = t.pageReaches(ctx, tiered.Segment{Name: n, Size: object.Size}, from)
	default:
		var r *segmentfile.Reader
		r, err = segmentfile.Open(ctx, t.p.Objects, segmentfile.Ref{Key: n.Key(), ID: n.ID, Size: object.Size})
		reaches = err == nil && r.To > from
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return reaches, err
}

// pageReaches relies on DecodePage, which rejects an intact page that ends before its entry does.
func (t *Task) pageReaches(ctx context.Context, page tiered.Segment, from record.Offset) (bool, error) {
	object := make([]byte, page.Size)
	if err := t.p.Objects.Get(ctx, page.Key(), 0, object); err != nil {
		return false, err
	}
	if _, err := tiered.DecodePage(page, object); err != nil {
		return false, objectstore.Damaged(t.p.Objects.URL(page.Key()), "it is no valid page of remote segments")
	}
	page.End = from + 1
	_, err := tiered.DecodePage(page, object)
	return err == nil, nil
}
