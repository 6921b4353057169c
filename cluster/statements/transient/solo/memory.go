package solo

import (
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// chargeDecompression takes the memory for the largest decompressed batch of a response, until the response is released. A task opens
// one batch at a time, without a limit. No header tells the size, so each is tried here first, within a limit that doubles.
func (a *fetchResponse) chargeDecompression() error {
	f, lease, held := a.to, a.to.of.run.Memory, 0
	if lease == nil {
		return nil
	}
	for b := range a.compressed {
		for limit := max(f.decompressed, 2*len(b)); ; limit *= 2 {
			f.decompressed = min(limit, record.MaxDecompressedBytes) // after a refusal, the retry starts here
			if err := lease.Grow(int64(f.decompressed-held), "decompressed records"); err != nil {
				lease.Give(int64(held))
				return err
			}
			held = f.decompressed
			err := new(record.Reader).OpenBare(b, held)
			if fault.CodeOf(err) != fault.RecordTooLarge || held == record.MaxDecompressedBytes { // the task reports damage
				break
			}
		}
	}
	if held > 0 {
		fetched, bytes := *a, int64(held)
		a.Release = sync.OnceFunc(func() { fetched.release(); lease.Give(bytes) })
		f.decompressed -= held / 8 // one large batch does not count forever
	}
	return nil
}

// compressed yields the compressed batches of a response, up to any damage.
func (a *fetchResponse) compressed(yield func(record.Batch) bool) {
	for _, chunk := range a.Partitions[0].Batches {
		for len(chunk) > 0 {
			b, rest, err := record.Next(chunk)
			if err != nil || b.Codec() != record.CodecNone && !yield(b) {
				return
			}
			chunk = rest
		}
	}
}
