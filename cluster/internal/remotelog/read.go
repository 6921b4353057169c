package remotelog

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Log is the log of a local replica.
type Log struct {
	Topic     string
	Partition record.Partition
	View      *segment.View                 // to read from
	Latest    *atomic.Pointer[segment.View] // where the replica publishes its views
}

// Request asks for batches from an offset in [View.Earliest(), View.LogStart).
type Request struct {
	From     record.Offset
	MaxBytes int
	// Optional starts a load only if the memory has room. A fetch of many partitions sets it once it has something to wait for.
	Optional bool
}

// Result is the outcome of a Read. Without batches and with the zero Status, the log has no batch before its local start.
type Result struct {
	Status
	Batches [][]byte        // as from View.Read; read-only, and valid for ever
	Aborts  producer.Aborts // at least those with records in Batches
}

// Read returns the batches of one segment as far as they are in memory, and reads ahead. A nil Reader returns an error.
func (r *Reader) Read(l Log, q Request) Result {
	if r == nil {
		return Result{Status: noStore()}
	}
	var out Result
	selection, now := segment.Select(q.From, l.View.LogStart, q.MaxBytes), time.Now()
	for from := q.From; ; {
		e, status := r.chunkAt(l, from, q.Optional, len(out.Batches) > 0, now)
		if e == nil {
			out.Status = status
			return out
		}
		whole, err := selection.Add(e.batches)
		if err != nil {
			return Result{Status: Status{Err: fault.New(fault.CorruptRecord, "object %s: %w", r.c.Store.URL(e.key()), err)}}
		}
		out.Batches, out.Aborts, from = selection.Batches(), e.segment.aborts, e.to
		if whole {
			r.readAhead(l, e, now)
		}
		if !whole || selection.Full() || len(out.Batches) > 0 && e.id.chunk == len(e.segment.Chunks)-1 {
			return out
		}
	}
}

func noStore() Status {
	return Status{Err: fault.New(fault.StorageError, "the records are in the object store, and this node has none").
		WithHint("start every node with the same --object-store-url")}
}

// chunkAt returns the first chunk that ends after an offset, if it is in memory. Otherwise it demands what is missing, unless the
// caller can do without it.
func (r *Reader) chunkAt(l Log, from record.Offset, optional, onlyLoaded bool, now time.Time) (*entry, Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, found := r.locate(l, from, now)
	if !found {
		return nil, Status{}
	}
	if e := r.loaded(&p, now); e != nil || onlyLoaded {
		return e, Status{}
	}
	return nil, r.demand(p, optional, now)
}

// locate returns the first chunk that ends after an offset, or the footer or page that has to be loaded to find it. It finds
// nothing from the local log start on. The caller holds the mutex.
func (r *Reader) locate(l Log, from record.Offset, now time.Time) (part, bool) {
	for from < l.View.LogStart {
		p, found := l.rootAt(from), true
		for found {
			if p.isChunk() {
				return p, p.from < l.View.LogStart
			}
			e := r.loaded(&p, now)
			if e == nil {
				return p, true
			}
			end := p.to
			if p, found = p.childAt(&e.content, from); !found {
				from = end // the rest of its range has no batch
			} else if p.id.chunk <= 0 {
				p.window = e.window // the window lasts from one segment to the next
			}
		}
	}
	return part{}, false
}
