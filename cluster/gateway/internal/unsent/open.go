package unsent

import (
	"context"

	"github.com/millstream-io/millstream/proto/record"
)

// Open is record.Reader.Open with the decompressed records charged, until the caller calls release. It blocks while they do not fit.
// The caller must have released the batch that it opened before. Errors: those of record.Reader.Open and of ctx.
//
// The caller holds the compressed batch, so waiting for the pool itself could deadlock. Large decompressed batches wait for each other
// instead, and together stay within half of the pool.
func (a *Account) Open(ctx context.Context, r *record.Reader, b record.Batch, limit int) (release func(), err error) {
	if a == nil || b.Codec() == record.CodecNone {
		return func() {}, r.Open(b, limit)
	}
	s := a.share
	n, err := s.decompress(r, b, limit)
	if err != nil {
		return func() {}, err
	}
	large := n
	if n <= Small {
		large = 0
	} else if _, fits := s.decompressed.Take(noWait, n); !fits {
		*r = record.Reader{}
		if _, ok := s.decompressed.Take(ctx.Done(), n); !ok {
			return func() {}, ctx.Err()
		}
		err = r.Open(b, limit)
	}
	a.Force(n)
	return func() {
		*r = record.Reader{}
		a.Give(n)
		s.decompressed.Give(large)
	}, err
}

// decompress opens a batch and returns the size of its records, which no header tells. They are not charged yet, so only as many
// batches as there are CPUs are in this state.
func (s *Share) decompress(r *record.Reader, b record.Batch, limit int) (bytes int64, _ error) {
	s.cpus <- struct{}{}
	defer func() { <-s.cpus }()
	if err := r.Open(b, limit); err != nil {
		return 0, err
	}
	var rec record.Record
	for probe := *r; probe.Next(&rec); {
		bytes += int64(len(rec.Key) + len(rec.Value) + recordOverhead)
		for _, h := range rec.Headers {
			bytes += int64(len(h.Key) + len(h.Value))
		}
	}
	return bytes, nil
}

// recordOverhead is about what a record takes in a batch beside its key, value and headers.
const recordOverhead = 8

// noWait is a closed channel, with which a take only succeeds at once.
var noWait = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()
