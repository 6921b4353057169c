package erasure

import (
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Eraser executes erasure orders on the entries that a store rewrites. It is not safe for concurrent use.
type Eraser struct {
	orders    List
	filter    record.Filter
	tombstone uint64
}

// NewEraser returns an Eraser that retains orders, which must not change.
func NewEraser(orders List) *Eraser { return &Eraser{orders: orders} }

// Tombstone is the lowest index of an entry in which an order asks for a tombstone; 0 for none. Do not call it while Keep runs.
func (x *Eraser) Tombstone() uint64 { return x.tombstone }

// Keep is the Keep of a state.Compaction. It never removes a whole entry. Errors: those of a batch that cannot be read.
func (x *Eraser) Keep(e state.Entry) (kept state.Entry, some bool, err error) {
	if e.Type != state.EntryRecords || len(x.between(e.Base, e.Last)) == 0 {
		return e, true, nil
	}
	frame := append(make([]byte, 0, len(e.Frame)), e.Frame[:state.FrameRoom]...)
	if frame, err = x.appendBatches(frame, e.Index, e.Payload()); err != nil {
		return state.Entry{}, false, fmt.Errorf("erase in entry %d: %w", e.Index, err)
	}
	e.Frame = frame
	e.Seal()
	return e, true, nil
}

// AppendKept appends what remains of whole batches to dst. Errors: those of a batch that cannot be read.
func (x *Eraser) AppendKept(dst, batches []byte) ([]byte, error) {
	return x.appendBatches(dst, 0, batches)
}

func (x *Eraser) appendBatches(dst []byte, index uint64, batches []byte) (_ []byte, err error) {
	for len(batches) > 0 && err == nil {
		var b record.Batch
		if b, batches, err = record.Next(batches); err == nil {
			dst, err = x.appendBatch(dst, index, b)
		}
	}
	return dst, err
}

// between returns the orders for the offsets first to last.
func (x *Eraser) between(first, last record.Offset) List {
	from := x.orders.Below(first)
	return x.orders[from:max(from, x.orders.Below(last+1))]
}

// appendBatch appends what remains of b. A marker is not a client's record, and is kept.
func (x *Eraser) appendBatch(dst []byte, index uint64, b record.Batch) ([]byte, error) {
	if b.Control() || len(x.between(b.BaseOffset(), b.LastOffset())) == 0 {
		return append(dst, b...), nil
	}
	return x.filter.AppendErased(dst, b, 0, func(r record.Record) record.Erasure {
		switch ordered := x.between(r.Offset, r.Offset); {
		case len(ordered) == 0:
			return record.NotErased
		case !ordered[0].Tombstone || r.Key == nil:
			return record.ErasedWhole
		}
		if x.tombstone == 0 {
			x.tombstone = index
		}
		return record.ErasedButKey
	})
}
