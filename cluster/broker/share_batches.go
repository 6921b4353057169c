package broker

import (
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// shareBatches is one read of a partition, reduced to the batches with records to deliver.
type shareBatches struct {
	read    queue.Range
	ranges  []queue.Range // of the batches
	batches [][]byte
	bytes   int
}

// splitBatches examines the headers of batches that were read from an offset. Aborted batches come without records.
func splitBatches(from record.Offset, read [][]byte) (shareBatches, error) {
	s := shareBatches{read: queue.Range{From: from, To: from}}
	for _, rest := range read {
		for len(rest) > 0 {
			b, after, err := record.Next(rest)
			if err != nil {
				return shareBatches{}, err
			}
			s.read.To = max(s.read.To, b.LastOffset()+1)
			if !b.Control() && b.Count() > 0 {
				s.ranges = append(s.ranges, queue.Range{From: b.BaseOffset(), To: b.LastOffset() + 1})
				s.batches, s.bytes = append(s.batches, b), s.bytes+len(b)
			}
			rest = after
		}
	}
	return s, nil
}

// holding returns the batches that have any of the acquired records.
func (s shareBatches) holding(acquired []queue.Acquired) (batches [][]byte) {
	for i, r := range s.ranges {
		for len(acquired) > 0 && acquired[0].To <= r.From {
			acquired = acquired[1:]
		}
		if len(acquired) > 0 && acquired[0].From < r.To {
			batches = append(batches, s.batches[i])
		}
	}
	return batches
}

func recordsAcquired(acquired []queue.Acquired) (n int) {
	for _, r := range acquired {
		n += int(r.To - r.From)
	}
	return n
}
