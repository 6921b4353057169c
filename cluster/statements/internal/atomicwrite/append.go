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
	// An open transaction holds up the readers and writers of its partitions. These bound the gathering of a wave, and of all.
	waveTimeout    = 10 * time.Second
	lengthyTimeout = 5 * time.Minute
)

// ErrTooSlow means that the records of an open transaction did not come in time. Nothing is committed.
var ErrTooSlow = fmt.Errorf("others wait for a statement of more than %d MiB, so each further %[1]d MiB must come within %v, and all "+
	"within %v", waveBytes>>20, waveTimeout, lengthyTimeout)

// Guard says how the records of Append relate to those of other producers.
type Guard struct {
	Keyed bool // a record replaces those with its key, so overlapping statements need one order in all partitions
	// Read may be nil. It is called after the last record, and any other producer's record from its offsets on is ErrConflict.
	Read func() Ends
	// Current is needed with Read, and is as in Condition.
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

	sending sync.WaitGroup
	errs    []error // of the wave in flight
	ends    Ends

	opened   time.Time
	watchdog *time.Timer   // runs between the waves
	aborted  chan struct{} // closed when the watchdog has ended the transaction
}

// Append writes records, which it does not retain, in bounded memory that it charges to the lease of ctx. An error of the iterator
// ends it, and is returned. Beyond waveBytes a transaction stays open until the iterator ends, or until ErrTooSlow.
func (w *Writer) Append(ctx context.Context, topic broker.Topic, records iter.Seq2[*Record, error], g Guard) (_ Ends, err error) {
	s := &stream{Writer: w, Guard: g, topic: topic, ends: make(Ends, len(topic.Partitions))}
	memory := querymemory.FromContext(ctx).Sibling()
	defer memory.Release()
	err = errors.New("the records have ended with a panic")
	defer func() {
		if err = cmp.Or(s.stopWatchdog(), err); s.producer != nil {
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
	if err := s.flush(ctx, batches, true); err != nil || s.Read == nil || s.producer == nil {
		return err
	}
	if err := s.wait(); err != nil {
		return err
	}
	return cmp.Or(s.producer.checkSince(ctx, s.Read(), func(record.Batch) error { return ErrConflict }), s.Current(ctx))
}

func (s *stream) flush(ctx context.Context, batches *batcher, last bool) error {
	bytes := batches.bytes
	wave, err := batches.drain()
	if err = cmp.Or(s.stopWatchdog(), err, s.wait()); err != nil || len(wave) == 0 {
		return err
	}
	if s.producer == nil {
		kind := lengthy
		if last {
			kind = kindFor(wave, bytes)
		}
		if s.opened = time.Now(); s.Read != nil {
			kind = max(kind, brief)
		}
		if s.producer, err = s.acquire(ctx, kind, s.topic); err != nil {
			return err
		}
		if last {
			return s.sendOnlyWave(ctx, wave)
		}
	}
	if s.Keyed && len(s.topic.Partitions) > 1 {
		if wave, err = s.lock(ctx, wave); err != nil {
			return err
		}
	}
	if s.start(ctx, wave); !last {
		s.startWatchdog(ctx)
	}
	return nil
}

// startWatchdog aborts the transaction if the next wave is late, even while the iterator blocks.
func (s *stream) startWatchdog(ctx context.Context) {
	s.aborted = make(chan struct{})
	s.watchdog = time.AfterFunc(min(waveTimeout, lengthyTimeout-waveTimeout-time.Since(s.opened)), func() {
		defer close(s.aborted)
		s.sending.Wait()
		_ = s.producer.finish(ctx, ErrTooSlow)
	})
}

func (s *stream) stopWatchdog() error {
	watchdog := s.watchdog
	if s.watchdog = nil; watchdog == nil || watchdog.Stop() {
		return nil
	}
	<-s.aborted
	s.producer = nil
	return ErrTooSlow
}

// sendOnlyWave takes locks only if it has to.
func (s *stream) sendOnlyWave(ctx context.Context, wave [][]batch) error {
	err := s.sendFirst(ctx, wave)
	if err == nil && s.Keyed && len(wave) > 1 {
		err = s.checkOverlap(ctx, wave)
	}
	if !errors.Is(err, errOverlap) {
		return err
	}
	_ = s.producer.finish(ctx, err)
	clear(s.ends)
	if s.producer, err = s.acquire(ctx, lengthy, s.topic); err != nil { // it may wait for longer than a brief one lasts
		return err
	}
	if wave, err = s.lock(ctx, wave); err == nil {
		s.start(ctx, wave)
	}
	return err
}

// sendFirst tries a second producer, since one that has been idle for days is forgotten.
func (s *stream) sendFirst(ctx context.Context, wave [][]batch) (err error) {
	s.start(ctx, wave)
	if err = s.wait(); !errors.Is(err, errProducerLost) {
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
