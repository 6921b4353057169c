package offload

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// verifyBytes is about how much a verification reads with one request.
const verifyBytes = 8 << 20

// verify reads a whole segment, and checks its checksums.
func (t *Task) verify(ctx context.Context, s tiered.Segment) error {
	switch object, err := t.p.Objects.Stat(ctx, s.Key()); {
	case err != nil:
		return err
	case object.Archived:
		return fault.New(fault.StorageError, "object %s %w", t.p.Objects.URL(s.Key()), objectstore.ErrArchived).
			WithHint("move it to a storage class that can be read at once, and exempt tiered/ from the lifecycle rule")
	case object.Size != s.Size:
		return objectstore.Damaged(t.p.Objects.URL(s.Key()), "its size has changed")
	}
	r, err := segmentfile.Open(ctx, t.p.Objects, s.Ref())
	var buffer []byte
	for from, to := 0, 0; err == nil && from < len(r.Chunks); from = to {
		for to < len(r.Chunks) && r.Chunks[to].Position-r.Chunks[from].Position < verifyBytes {
			to++
		}
		buffer, err = r.ReadChunks(ctx, from, to, buffer)
	}
	return err
}

// lost reports whether an object is missing or damaged. One whose key is not at hand is neither.
func lost(err error) bool {
	return errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrDamaged)
}

// unusable reports whether another upload would serve readers better than this object.
func unusable(err error) bool { return lost(err) || errors.Is(err, objectstore.ErrArchived) }

// unreadable reports whether an object cannot be read although the store works.
func unreadable(err error) bool { return unusable(err) || errors.Is(err, objectstore.ErrNoKey) }

// uploadAgain replaces an unusable segment whose records are still local. The others stay as they are.
func (t *Task) uploadAgain(ctx context.Context, old tiered.Segment, cause error) error {
	if err := t.checkSameStore(ctx); err != nil {
		return err
	}
	from := max(old.Base, t.list.Start)
	u, err := t.beginUpload(ctx, from, old.End, math.MaxInt64)
	if err != nil {
		return err
	}
	s, err := t.putSegment(ctx, t.newName(old.Base), u)
	if err != nil {
		return err
	}
	if s.End != old.End {
		return errOutdated
	}
	s.AppendTimeMs = old.AppendTimeMs
	r := rewrite{offset: from, segment: func(tiered.Segment) (tiered.Segment, error) { return s, nil }}
	entry, err := t.rewriteEntry(ctx, tiered.After(t.list.Segments, from)[0], &r)
	if err == nil {
		err = t.commit(ctx, tiered.Change{Kind: tiered.Put, Segments: []tiered.Segment{entry}})
	}
	if err != nil {
		return err
	}
	t.garbage.sweepSoon() // it spares the old object if a recovery may have taken a batch from the local log since
	t.scrub.findings = slices.DeleteFunc(slices.Clone(t.scrub.findings), func(f Finding) bool { return f.end == old.End })
	t.done.UploadedBytes, t.done.UploadedSegments = s.Size, 1
	t.p.Logger.Warn("remote segment could not be read, and was uploaded again", "offset", from, "err", cause)
	return nil
}
