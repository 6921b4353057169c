package atomicwrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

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
	// lengthyTimeout bounds an open transaction, which holds up the readers and writers of its partitions.
	lengthyTimeout = 5 * time.Minute
	// commitMargin is the part of that in which no further wave is sent.
	commitMargin = 10 * time.Second
)

// ErrTooSlow means that the records of an open transaction did not come in time. Nothing is committed.
var ErrTooSlow = fmt.Errorf("others wait for a statement of more than %d MiB, so it must be written within %v", waveBytes>>20,
	lengthyTimeout-commitMargin)

// Guard says how the records of Append relate to those of other producers.
type Guard struct {
	Keyed bool   // a record replaces those with its key, so overlapping statements need one order in all their batches
	Sweep *Sweep // may be nil
	// Current may be nil. It is called just before the records take effect, which its error prevents.
	Current func(context.Context) error
}

// Ends has, by partition, the offset after the last record of a statement, or 0.
type Ends []record.Offset

// stream is one call of Append.
type stream struct {
	*Writer
	Guard
	topic    broker.Topic
	producer *producer // nil until the first wave
	opened   time.Time

	batches *batcher
	memory  *querymemory.Lease
	charged int // bytes of batches

	sending sync.WaitGroup
	errs    []error // of the wave in flight
	ends    Ends
}

// Append writes records, which it does not retain, in bounded memory that it charges to the lease of ctx. An error of the iterator
// ends it, and is returned. Beyond waveBytes a transaction stays open until the iterator ends, so that must not wait for a client.
func (w *Writer) Append(ctx context.Context, topic broker.Topic, records iter.Seq2[*Record, error], g Guard) (_ Ends, err error) {
	s := &stream{Writer: w, Guard: g, topic: topic, batches: newBatcher(topic), ends: make(Ends, len(topic.Partitions))}
	s.memory = querymemory.FromContext(ctx).Sibling()
	defer s.memory.Release()
	err = errors.New("the records have ended with a panic")
	defer func() {
		if s.producer != nil {
			err = s.producer.finish(ctx, cmp.Or(err, s.wait()))
		}
	}()
	defer s.sending.Wait()
	return s.ends, s.run(ctx, records)
}

func (s *stream) run(ctx context.Context, records iter.Seq2[*Record, error]) error {
	for r, err := range records {
		if err != nil {
			return err
		}
		if err := s.add(ctx, r); err != nil {
			return err
		}
	}
	if err := s.flush(ctx, true); err != nil || s.producer == nil || s.producer.kind == idempotent {
		return err
	}
	if s.Sweep != nil {
		if err := s.sweep(ctx); err != nil {
			return err
		}
	}
	return checkCurrent(ctx, s.Current)
}

func (s *stream) add(ctx context.Context, r *Record) error {
	if err := s.batches.add(r); err != nil {
		return err
	}
	if lacking := s.batches.bytes - s.charged; lacking > chargeBytes {
		if err := s.memory.Take(ctx, int64(waveCopies*lacking), "the records that are being written"); err != nil {
			return err
		}
		s.charged += lacking
	}
	if s.batches.bytes > waveBytes {
		return s.flush(ctx, false)
	}
	return nil
}

// flush sends a wave, and waits for it if it is the last.
func (s *stream) flush(ctx context.Context, last bool) error {
	bytes := s.batches.bytes
	wave, err := s.batches.drain()
	if err = cmp.Or(err, s.wait()); err != nil || len(wave) == 0 {
		return err
	}
	switch {
	case s.producer == nil && last && s.Sweep == nil:
		return s.sendOnlyWave(ctx, wave, kindFor(wave, bytes))
	case s.producer == nil && s.Keyed:
		wave, err = s.openLocked(ctx, wave)
	case s.producer == nil:
		err = s.open(ctx)
	case time.Since(s.opened) > lengthyTimeout-commitMargin:
		return ErrTooSlow
	case s.Keyed:
		wave, err = s.lock(ctx, wave)
	}
	if err != nil {
		return err
	}
	if s.start(ctx, wave); last {
		return s.wait()
	}
	return nil
}

// open takes a producer for a transaction that may wait for records or for locks.
func (s *stream) open(ctx context.Context) (err error) {
	s.producer, err = s.acquire(ctx, lengthy, s.topic)
	s.opened = time.Now()
	return err
}

// sendOnlyWave takes locks only if it has to.
func (s *stream) sendOnlyWave(ctx context.Context, wave [][]batch, kind producerKind) (err error) {
	if only := wave[0][0]; kind == idempotent && s.Keyed && only.count > 1 {
		if sent, err := s.sendIfQuiet(ctx, only); sent || err != nil {
			return err
		}
		kind = brief
	} else if kind == idempotent {
		if err := checkCurrent(ctx, s.Current); err != nil {
			return err
		}
	}
	if s.producer, err = s.acquire(ctx, kind, s.topic); err != nil {
		return err
	}
	if err = s.sendFirst(ctx, wave); err == nil && s.Keyed && kind != idempotent {
		err = s.checkOverlap(ctx, wave)
	}
	if !errors.Is(err, errOverlap) {
		return err
	}
	if wave, err = s.openLocked(ctx, wave); err != nil {
		return err
	}
	s.start(ctx, wave)
	return s.wait()
}

// sendFirst tries a second producer, since one that has been idle for days is forgotten.
func (s *stream) sendFirst(ctx context.Context, wave [][]batch) (err error) {
	s.start(ctx, wave)
	if err = s.wait(); !errors.Is(err, ErrAborted) {
		return err
	}
	if err := s.producer.init(ctx); err != nil {
		return err
	}
	s.producer.sequences[s.topic.ID] = make([]record.Sequence, len(s.topic.Partitions))
	s.start(ctx, wave)
	return s.wait()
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
