package archive

import (
	"context"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// copyTiered gives the backup its own copy of each remote segment, so that the topic's retention cannot take from it.
func (u *Upload) copyTiered(ctx context.Context, list *tiered.List) (segments []Segment, _ error) {
	if u.Remote == nil {
		return nil, fault.New(fault.InvalidConfig, "the partition is tiered, and its leader has no object store").
			WithHint("give all nodes the same object_store.url")
	}
	load := func(page tiered.Segment) ([]tiered.Segment, error) {
		object, err := objectstore.GetBytes(ctx, u.Remote, page.Key(), page.Size)
		if err != nil {
			return nil, err
		}
		return tiered.DecodePage(page, object)
	}
	var orders erasure.List
	for _, offset := range list.Erasures {
		orders = append(orders, erasure.Order{Offset: offset})
	}
	for remote, err := range list.From(load, list.Start) {
		s := Segment{From: remote.Base, To: remote.End, ID: remote.ID, Size: remote.Size, Tiered: true}
		switch {
		case err != nil:
		case orders.Below(s.From) < orders.Below(s.To):
			s, err = u.copyErased(ctx, s, remote.Ref(), orders)
		case !u.reusable[s]:
			if err = u.Transfer.Add(ctx, s.Size); err == nil {
				err = u.Store.Copy(ctx, s.Ref(u.Partition).Key, u.Remote, remote.Key())
			}
		}
		if err != nil {
			return nil, err
		}
		segments = append(segments, s)
	}
	return segments, nil
}

// copyErased copies a remote segment without the records whose erasure was acknowledged before the cut.
func (u *Upload) copyErased(ctx context.Context, s Segment, from segmentfile.Ref, orders erasure.List) (Segment, error) {
	reader, err := segmentfile.Open(ctx, u.Remote, from)
	if err != nil {
		return Segment{}, err
	}
	var kept [][]byte
	for batches, err := range reader.All(ctx) {
		if err != nil {
			return Segment{}, err
		}
		if batches, err = erasure.NewEraser(orders).AppendKept(nil, batches); err != nil {
			return Segment{}, err
		}
		kept = append(kept, batches)
	}
	return u.put(ctx, s, reader.Description, kept)
}
