package broker

import "github.com/millstream-io/millstream/partition/segment"

// ResponseMemory is the memory for the records of one response. A fetch asks for it when it has found records, so a long poll holds none
// while it waits. Its methods are called one at a time, and must not block.
type ResponseMemory interface {
	// Reserve is called before a read, and returns how many bytes the response may have in all: at least 1, and at most most.
	Reserve(most int) int
	// Keep makes the response hold exactly n bytes. That may be more than was reserved, since the first batch is read whatever its
	// size. If those do not fit it returns false, and the fetch responds at once, without these records.
	Keep(n int) bool
}

// reserve returns how many bytes this attempt may read.
func (r *read) reserve(views []*segment.View) int {
	if r.f.Memory == nil {
		return r.f.MaxBytes
	}
	readable := 0
	for i, v := range views {
		if p := &r.f.Partitions[i]; v != nil && p.From < v.HighWatermark {
			readable += max(1, min(p.MaxBytes, r.f.MaxBytes-readable))
		}
	}
	if readable > 0 {
		if granted := r.f.Memory.Reserve(readable); granted < readable {
			return min(granted, r.f.MaxBytes)
		}
	}
	return r.f.MaxBytes // not readable: a first batch above its partition's limit must not crowd out the other partitions
}

// keep charges what the attempt has read, or drops it if that does not fit.
func (r *read) keep(out []FetchedPartition) {
	if r.f.Memory == nil || r.f.Memory.Keep(r.got) {
		return
	}
	for i := range out {
		out[i].Batches, out[i].Aborted = nil, nil
	}
	r.got = 0
	r.loan.Release()
}

// giveBack frees what the attempt has read before a wait, after which it is read again.
func (r *read) giveBack() {
	r.loan.Release()
	if r.f.Memory != nil {
		r.f.Memory.Keep(0)
	}
}

// readLimit returns how many of most bytes the next read of a share fetch may have.
func (k *shareFetch) readLimit(most int) int {
	if k.f.Memory == nil {
		return most
	}
	return max(1, k.f.Memory.Reserve(k.bytes+most)-k.bytes)
}

// keep makes the response hold the acquired batches and n more bytes, and reports whether those fit.
func (k *shareFetch) keep(n int) bool { return k.f.Memory == nil || k.f.Memory.Keep(k.bytes+n) }
