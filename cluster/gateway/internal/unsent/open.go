package unsent

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/proto/record"
)

// usualBytes is the decompressed size up to which batches are opened concurrently. Larger ones take turns.
const usualBytes = 4 << 20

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
	n, fits, err := s.decompress(r, b, cmp.Or(limit, record.MaxDecompressedBytes))
	if err != nil {
		return func() {}, err
	}
	if !fits {
		over := s.pool.NoteWait()
		_, ok := s.decompressed.Take(ctx.Done(), n)
		if over(); !ok {
			return func() {}, ctx.Err()
		}
		err = r.Open(b, limit)
	}
	a.Force(n)
	return func() {
		*r = record.Reader{}
		if a.Give(n); n > Small {
			s.decompressed.Give(n)
		}
	}, err
}

// decompress opens a batch and returns the size of its records, which no header tells. They are not charged until then, so few batches are
// in this state. If they do not fit, r is left empty.
func (s *Share) decompress(r *record.Reader, b record.Batch, limit int) (bytes int64, fits bool, err error) {
	attempt := func(turns chan struct{}, most int) error {
		turns <- struct{}{}
		defer func() { <-turns }()
		if err := r.Open(b, most); err != nil {
			return err
		}
		var invalid error
		if bytes, invalid = measure(*r); invalid != nil && most < limit { // the limit bounds the decoded headers too
			*r = record.Reader{}
			return invalid
		}
		if fits = bytes <= Small; !fits {
			_, fits = s.decompressed.Take(noWait, bytes)
		}
		if !fits {
			*r = record.Reader{}
		}
		return nil
	}
	if err = attempt(s.usual, min(limit, usualBytes)); err != nil {
		err = attempt(s.huge, limit)
	}
	return bytes, fits, err
}

// measure returns the size of the records before the first invalid one, and its error.
func measure(probe record.Reader) (bytes int64, _ error) {
	var rec record.Record
	for probe.Next(&rec) {
		bytes += int64(len(rec.Key) + len(rec.Value) + recordOverhead)
		for _, h := range rec.Headers {
			bytes += int64(len(h.Key) + len(h.Value))
		}
	}
	return bytes, probe.Err()
}

// recordOverhead is about what a record takes in a batch beside its key, value and headers.
const recordOverhead = 8

// noWait is a closed channel, with which a take only succeeds at once.
var noWait = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()
