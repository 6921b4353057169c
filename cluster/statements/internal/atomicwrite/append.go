package atomicwrite

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// waveBytes is how many bytes of records are gathered, and then sent while the next are gathered.
	waveBytes = 4 << 20
	// waveCopies is the memory for each byte of a wave: the growing batches, the wave in flight, and the broker's copy.
	waveCopies = 4
	// chargeBytes is the step in which that is charged.
	chargeBytes = 64 << 10
)

// Ends has, by partition, the offset after the last record of a statement, or 0.
type Ends []record.Offset

// stream is one call of Append.
type stream struct {
	*Writer
	topic    broker.Topic
	producer *producer // nil until the first wave

	sending sync.WaitGroup
	errs    []error // of the wave in flight
	ends    Ends
}

// Append writes records, which it does not retain, in bounded memory that it charges to the lease of ctx. An error of the iterator
// ends it, and is returned. Beyond waveBytes a transaction stays open until the iterator ends, for 15 minutes at most.
func (w *Writer) Append(ctx context.Context, topic broker.Topic, records iter.Seq2[*Record, error]) (_ Ends, err error) {
	s := &stream{Writer: w, topic: topic, ends: make(Ends, len(topic.Partitions))}
	memory := querymemory.FromContext(ctx).Sibling()
	defer memory.Release()
	err = errors.New("the records have ended with a panic")
	defer func() {
		if s.producer != nil {
			err = s.producer.finish(ctx, cmp.Or(err, s.wait()))
		}
	}()
	defer s.sending.Wait()
	return s.ends, s.run(ctx, records, memory)
}

func (s *stream) run(ctx context.Context, records iter.Seq2[*Record, error], memory *querymemory.Lease) error {
	batches, charged := newBatcher(s.topic), 0
	for r, err := range records {
		if err != nil {
			return err
		}
		if err := batches.add(r); err != nil {
			return err
		}
		if lacking := batches.bytes - charged; lacking > chargeBytes {
			if err := memory.Take(ctx, int64(waveCopies*lacking), "the records that are being written"); err != nil {
				return err
			}
			charged += lacking
		}
		if batches.bytes > waveBytes {
			if err := s.flush(ctx, batches, false); err != nil {
				return err
			}
		}
	}
	return s.flush(ctx, batches, true)
}

func (s *stream) flush(ctx context.Context, batches *batcher, last bool) error {
	bytes := batches.bytes
	wave, err := batches.drain()
	if err = cmp.Or(err, s.wait()); err != nil || len(wave) == 0 {
		return err
	}
	if s.producer == nil {
		kind := lengthy
		if last {
			kind = kindFor(wave, bytes)
		}
		if s.producer, err = s.acquire(ctx, kind, s.topic); err != nil {
			return err
		}
		if last {
			return s.sendOnlyWave(ctx, wave)
		}
	}
	s.start(ctx, wave)
	return nil
}

// sendOnlyWave tries a second producer, since one that has been idle for days is forgotten.
func (s *stream) sendOnlyWave(ctx context.Context, wave [][]batch) (err error) {
	s.start(ctx, wave)
	if err = s.wait(); !errors.Is(err, errProducerLost) {
		return err
	}
	if err := s.producer.init(ctx); err != nil {
		return err
	}
	s.producer.sequences[s.topic.ID] = make([]record.Sequence, len(s.topic.Partitions))
	s.start(ctx, wave)
	return nil
}

// start sends to all partitions at once.
func (s *stream) start(ctx context.Context, wave [][]batch) {
	s.errs = make([]error, len(wave))
	for i, batches := range wave {
		s.sending.Go(func() {
			for _, b := range batches {
				var base record.Offset
				if base, s.errs[i] = s.producer.send(ctx, b, nil); s.errs[i] != nil {
					return
				}
				s.ends[b.partition] = base + record.Offset(b.count)
			}
		})
	}
}

func (s *stream) wait() error {
	s.sending.Wait()
	return cmp.Or(s.errs...)
}
