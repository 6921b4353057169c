package calls

import (
	"bytes"
	"context"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/record"
)

// searchFetchBytes is small, because a search reads few offsets at a time.
const searchFetchBytes = 128 << 10

func (s *Service) bounds(ctx context.Context, p host.Partition) (host.Bounds, error) {
	bounds, err := caller.Await(ctx, func(done func([]host.Bounds)) {
		s.c.Log.Bounds(self, []host.Partition{p}, s.c.Now().Add(requestTime), done)
	})
	if err != nil {
		return host.Bounds{}, err
	}
	return bounds[0], bounds[0].Err
}

// fetch returns a copy of some committed batches, or none after fetchTime.
func (s *Service) fetch(ctx context.Context, p host.Partition, from record.Offset, maxBytes int) (fetched, error) {
	return caller.Await(ctx, func(done func(fetched)) {
		s.c.Log.Fetch(self, host.Fetch{Partition: p, From: from, MaxBytes: maxBytes, Committed: true}, s.c.Now().Add(fetchTime),
			func(f host.Fetched) {
				defer f.Release() // here, because nobody may wait any more
				done(fetched{bytes.Join(f.Batches, nil), f.Err})
			})
	})
}

type fetched struct {
	batches []byte
	err     error
}

// readLog passes the committed records of [next, end) while visit returns true and budget, in bytes, lasts. It returns where to go on.
// end must not exceed the last stable offset.
func (s *Service) readLog(
	ctx context.Context, p host.Partition, next, end record.Offset, budget *int, visit func(*record.Record) bool,
) (record.Offset, error) {
	for next < end {
		got, err := s.fetch(ctx, p, next, searchFetchBytes)
		if err != nil {
			return next, err
		} else if got.err != nil {
			return next, got.err
		}
		for rest := got.batches; len(rest) > 0; {
			var batch record.Batch
			if batch, rest, err = record.Next(rest); err != nil {
				return next, err
			}
			if !batch.Control() && batch.Count() > 0 {
				for rec, err := range batch.Records(maxDecompressedBytes) {
					switch {
					case err != nil:
						return next, err
					case rec.Offset < next:
						continue
					case rec.Offset >= end:
						return end, nil
					case *budget <= 0:
						return rec.Offset, nil
					}
					if *budget -= record.RecordSize(&rec); !visit(&rec) {
						return rec.Offset + 1, nil
					}
				}
			}
			next = max(next, batch.LastOffset()+1)
		}
	}
	return end, nil
}
