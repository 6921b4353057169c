package offload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// A sweep spares two kinds of obsolete objects, until their own content shows that the log's start has passed them:
//
//	from before a recovery   It may be the last copy of records that were given up.
//	doubtful                 It looks like an abandoned upload, but the original of this cluster may have listed it: see explains.
//	                         A takeover ends that doubt.
//
// A doubt would be forgotten with the list's next revision, so it is stored as a marker. A crash can cause one too, so a doubtful object
// is only reported if it cannot be read, or once an erasure has missed it, which leaves another marker. For the object a/b they are
// suspects/TOPIC/PARTITION/doubtful/a~b and .../erased/a~b. A marker goes after its object.
const (
	doubtfulDir = "doubtful/"
	erasedDir   = "erased/"
)

// sparedObjects are those of one sweep that the operator must decide on.
type sparedObjects struct {
	key, why  string // of the first
	more      bool
	checkedMs int64
}

func (t *Task) markerKey(kind string, n tiered.Name) string {
	return t.suspectsDir() + kind + strings.ReplaceAll(n.Key(), "/", "~")
}

// exists needs no encryption key.
func (t *Task) exists(ctx context.Context, key string) (bool, error) {
	switch _, err := t.p.Objects.Stat(ctx, key); {
	case errors.Is(err, objectstore.ErrNotFound):
		return false, nil
	case err == nil || unreadable(err):
		return true, nil
	default:
		return false, err
	}
}

func (t *Task) mark(ctx context.Context, kind string, n tiered.Name) error {
	t.garbage.marked = true
	key := t.markerKey(kind, n)
	err := objectstore.PutBytes(ctx, t.p.Objects, key, []byte(n.Key()))
	if errors.Is(err, objectstore.ErrDenied) { // a locked bucket may have it already
		if found, _ := t.exists(ctx, key); found {
			return nil
		}
	}
	return err
}

func (t *Task) eachMarked(ctx context.Context, visit func(kind string, n tiered.Name) error) error {
	for marker, err := range t.p.Objects.List(ctx, t.suspectsDir()) {
		kind, key, _ := strings.Cut(strings.TrimPrefix(marker.Key, t.suspectsDir()), "/")
		if n, ok := tiered.ParseKey(strings.ReplaceAll(key, "~", "/")); ok && err == nil {
			err = visit(kind+"/", n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// spare reports whether an obsolete object stays.
func (t *Task) spare(ctx context.Context, o storedObject) (bool, error) {
	if o.takenOver && !t.beforeRecovery(o.Name) || o.Term == t.View.Epoch {
		return false, nil
	}
	if !t.beforeRecovery(o.Name) {
		if doubtful, err := t.exists(ctx, t.markerKey(doubtfulDir, o.Name)); !doubtful {
			return false, err
		}
	}
	switch needed, err := t.reaches(ctx, o.Name, t.list.Start); {
	case unreadable(err):
		t.reportSpared(o.Name, fmt.Sprintf("cannot be read, and may hold lost or erased records (%v)", err))
	case !needed:
		return false, err
	case t.beforeRecovery(o.Name):
		t.reportSpared(o.Name, "is from before a recovery, and may hold lost or erased records")
	case !t.enabled(): // the list no longer learns of erasures
		t.reportSpared(o.Name, "is from before tiering was turned off, and no erasure reaches it")
	default:
		t.p.Logger.Info("an upload from before the node's start stays until its records are deleted", "object", t.p.Objects.URL(o.Key()))
	}
	return true, nil
}

func (t *Task) reportSpared(n tiered.Name, why string) {
	if n.Term >= t.list.Since || t.garbage.spared.key == "" { // a whole lost log is logged once in a term
		t.p.Logger.Warn("an unused object stays", "object", t.p.Objects.URL(n.Key()), "why", why)
	}
	if s := &t.garbage.sparing; s.key == "" {
		*s = sparedObjects{key: n.Key(), why: why, checkedMs: t.NowMs}
	} else if s.key != n.Key() {
		s.more = true
	}
}

// markErased marks the doubtful segments that may have one of these ascending offsets. It precedes the change that forgets them.
func (t *Task) markErased(ctx context.Context, erased []record.Offset) error {
	if len(erased) == 0 {
		return nil
	}
	return t.eachMarked(ctx, func(kind string, n tiered.Name) error {
		at, _ := slices.BinarySearch(erased, n.Base)
		if kind != doubtfulDir || n.Level > 0 || at == len(erased) {
			return nil
		}
		if holds, err := t.reaches(ctx, n, erased[at]); !holds && !unreadable(err) {
			return err
		}
		t.garbage.sweepSoon()
		return t.mark(ctx, erasedDir, n)
	})
}

// sweepMarkers reports the objects that an erasure has missed, and removes the markers of those that are gone.
func (t *Task) sweepMarkers(ctx context.Context) error {
	return t.eachMarked(ctx, func(kind string, n tiered.Name) error {
		switch found, err := t.exists(ctx, n.Key()); {
		case err != nil:
			return err
		case !found:
			return Delete(ctx, t.p.Objects, t.markerKey(kind, n))
		case kind != erasedDir:
			return nil
		}
		obsolete, err := t.list.Obsolete(t.loader(ctx), n) // never advise deleting a listed one
		if obsolete {
			t.reportSpared(n, "may still hold erased records")
		}
		return err
	})
}

func (t *Task) sparedDue() bool {
	g := &t.garbage
	return g.spared.key != "" && g.list == nil && t.NowMs-g.spared.checkedMs >= t.p.Scrub.RecheckMs
}

// checkSpared notices that the operator has deleted the object that health names.
func (t *Task) checkSpared(ctx context.Context) error {
	found, err := t.exists(ctx, t.garbage.spared.key)
	if t.garbage.spared.checkedMs = t.NowMs; !found {
		t.garbage.sweepSoon()
	}
	return err
}

func (t *Task) describeSpared() string {
	s := t.garbage.spared
	if s.key == "" {
		return ""
	}
	if s.more {
		s.why += "; the node's log names more"
	}
	return "the unused object " + t.p.Objects.URL(s.key) + " " + s.why
}
