package archive

import (
	"context"
	"io"
	"math"
	"sync"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// copyTiered gives the backup its own copy of each remaining remote segment, so that the topic's retention cannot take from it.
func (u *Upload) copyTiered(ctx context.Context, l *Log, list *tiered.List) error {
	if u.Remote == nil {
		return fault.New(fault.InvalidConfig, "the partition is tiered, and its leader has no object store").
			WithHint("give all nodes the same object_store.url")
	}
	load := func(page tiered.Segment) ([]tiered.Segment, error) {
		object, err := objectstore.GetBytes(ctx, u.Remote, page.Key(), page.Size)
		if err != nil {
			return nil, asSourceDamage(err, page.End)
		}
		segments, err := tiered.DecodePage(page, object)
		if err != nil {
			return nil, &sourceDamage{err, page.End}
		}
		return segments, nil
	}
	var orders erasure.List
	for _, offset := range list.Erasures {
		orders = append(orders, erasure.Order{Offset: offset})
	}
	var remotes []tiered.Segment
	var pageErr error
	for remote, err := range list.From(load, l.next()) {
		if pageErr = err; err != nil {
			break
		}
		remotes = append(remotes, remote)
	}
	for i, remote := range remotes {
		var err error
		s := segmentOf(remote)
		if orders.Below(s.From) < orders.Below(s.To) {
			s, err = u.copyErased(ctx, s, remote.Ref(), orders)
		} else {
			s, err = u.keep(ctx, s, func(as Segment) error { return u.copyRemote(ctx, as, remote.Ref(), remotes[i+1:]) })
		}
		if err != nil {
			return err
		}
		l.Segments = append(l.Segments, s)
	}
	return pageErr
}

func segmentOf(remote tiered.Segment) Segment {
	return Segment{From: remote.Base, To: remote.End, ID: remote.ID, Size: remote.Size, Tiered: true}
}

// copyVerified reads a segment, and then has the server copy it. Meanwhile it reads the next one.
func (u *Upload) copyVerified(ctx context.Context, s Segment, from segmentfile.Ref, following []tiered.Segment) (tried bool, err error) {
	if u.verified != from {
		if err := verifySegment(ctx, u.Remote, from, NewTransfer(0, nil)); err != nil {
			return true, asSourceDamage(err, s.To)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var ahead sync.WaitGroup
	defer ahead.Wait()
	if len(following) > 0 {
		ahead.Go(func() {
			next := following[0]
			if _, stored := u.reuse(segmentOf(next)); !stored && verifySegment(ctx, u.Remote, next.Ref(), NewTransfer(0, nil)) == nil {
				u.verified = next.Ref()
			}
		})
	}
	if tried, err = u.Transfer.copyOnServer(ctx, u.Store, u.Remote, s.Ref(u.Partition).Key, from.Key); !tried || err != nil {
		cancel()
	}
	return tried, err
}

// copyRemote stores nothing unless the whole source is intact. It uploads only the very bytes that it has verified.
func (u *Upload) copyRemote(ctx context.Context, s Segment, from segmentfile.Ref, following []tiered.Segment) error {
	if _, stored := u.reusable[s]; !stored && !u.Full && !u.Transfer.streams.Load() && s.ID == from.ID {
		if tried, err := u.copyVerified(ctx, s, from, following); tried {
			return err
		}
	}
	reader, err := segmentfile.Open(ctx, u.Remote, from)
	if err != nil {
		return asSourceDamage(err, s.To)
	}
	return u.write(ctx, s.Ref(u.Partition).Key, func(out io.Writer) error {
		w, chunks := segmentfile.NewWriter(out), reader.Chunks
		for batches, err := range borrowAll(ctx, reader) {
			if err != nil {
				return asSourceDamage(err, s.To)
			}
			for ; len(batches) > 0; batches, chunks = batches[chunks[0].Size:], chunks[1:] {
				if err := appendChunk(w, batches[:chunks[0].Size]); err != nil {
					return err
				}
			}
		}
		d := reader.Description
		d.ID = s.ID
		_, err := w.Finish(d)
		return err
	})
}

// appendChunk writes batches as one chunk of their own, so that a copy has the size of its original.
func appendChunk(w *segmentfile.Writer, batches []byte) error {
	first, rest, err := record.Next(batches)
	if err != nil {
		return err
	}
	w.ChunkBytes = 0
	if err := w.Append(first); err != nil {
		return err
	}
	w.ChunkBytes = math.MaxInt
	return w.Append(rest)
}

// copyErased copies a remote segment without the records whose erasure was acknowledged before the cut. It reads the segment for its
// hash and again for the upload, because it may not fit in memory.
func (u *Upload) copyErased(ctx context.Context, s Segment, from segmentfile.Ref, orders erasure.List) (Segment, error) {
	reader, err := segmentfile.Open(ctx, u.Remote, from)
	if err != nil {
		return Segment{}, asSourceDamage(err, s.To)
	}
	return u.putFrom(ctx, s, reader.Description, func(w *segmentfile.Writer) error {
		for batches, err := range reader.All(ctx) {
			if err != nil {
				return asSourceDamage(err, s.To)
			}
			if batches, err = erasure.NewEraser(orders).AppendKept(nil, batches); err != nil {
				return err
			}
			if err := w.Append(batches); err != nil {
				return err
			}
		}
		return nil
	})
}
