package remotelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	maxFailures = 1024
	// damageMemory is how long readers get the error of a missing or damaged object without another request.
	damageMemory = 3 * time.Second
	// probeInterval is the age at which a failed load is repeated without a reader, so that health notices a repair.
	probeInterval = 10 * time.Second
	// warnInterval is the least time between two log lines about an unavailable store.
	warnInterval = time.Minute
)

// failure is the last load of a part, if it has failed.
type failure struct {
	part
	err             error
	damage          bool // the object is missing or damaged
	unreported      bool // a reader has waited for this load, and has not got the error yet
	at              time.Time
	count, timeouts int // in a row
}

func isDamage(err error) bool {
	return errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrDamaged) || errors.Is(err, fault.CorruptRecord)
}

// failed records a failed load, and returns the failure if it is to be logged. The caller holds the mutex.
func (r *Reader) failed(e *entry, cause error, now time.Time) *failure {
	if r.open.Err() != nil || !e.origin.current() { // its readers continue with a newer view
		return nil
	}
	r.stats.Errors++
	last := cmp.Or(r.failures[e.id], &failure{})
	f := &failure{part: e.part, damage: isDamage(cause), unreported: e.awaited, at: now, count: last.count + 1}
	if url := r.c.Store.URL(e.key()); errors.Is(cause, context.DeadlineExceeded) {
		f.timeouts, cause = last.timeouts+1, fmt.Errorf("the request for object %s has timed out", url)
	} else if !strings.Contains(cause.Error(), e.key()) {
		cause = fmt.Errorf("object %s: %w", url, cause)
	}
	code := fault.StorageError
	if f.damage {
		code = fault.CorruptRecord // clients stop at this code, and would retry the other for ever
	}
	f.err = fault.New(code, "offsets %d to %d cannot be read from the object store: %w", e.from, e.to-1, cause)
	if last.count == 0 && len(r.failures) >= maxFailures {
		delete(r.failures, r.oldestFailure().id)
	}
	r.failures[e.id] = f
	switch {
	case f.damage && !last.damage:
		return f
	case !f.damage && now.Sub(r.warned) >= warnInterval:
		r.warned = now
		return f
	}
	return nil
}

func (f *failure) log(to *slog.Logger) {
	attributes := []any{"topic", f.origin.topic, "partition", f.origin.partition, "offset", f.from, "err", f.err}
	if f.damage {
		to.Error("remote segment is missing or damaged", attributes...)
	} else {
		to.Warn("object store cannot be read", attributes...)
	}
}

// succeeded forgets the failure of a part. If the store has responded, it also forgets the transient failures that nobody retries. The
// caller holds the mutex.
func (r *Reader) succeeded(e *entry, fromStore bool, now time.Time) {
	delete(r.failures, e.id)
	for id, f := range r.failures {
		if fromStore && !f.damage && now.Sub(f.at) > retryBackoff.Max && r.cacheOf(&f.part).entries[id] == nil {
			delete(r.failures, id)
		}
	}
}

func (r *Reader) oldestFailure() (oldest *failure) {
	for _, f := range r.failures {
		if oldest == nil || f.at.Before(oldest.at) {
			oldest = f
		}
	}
	return oldest
}

// probe forgets the failures of what has been deleted, and repeats at most one of the other loads. The caller holds the mutex.
func (r *Reader) probe(now time.Time) {
	for id, f := range r.failures {
		if !f.origin.current() {
			delete(r.failures, id)
		}
	}
	if f := r.oldestFailure(); f != nil && now.Sub(f.at) >= probeInterval && r.cacheOf(&f.part).entries[f.id] == nil {
		_, _ = r.start(f.part) // with a full queue, the next sweep tries again
	}
}

// Failure is a range of offsets [From, To) whose last read has failed.
type Failure struct {
	Topic     string
	Partition record.Partition
	From, To  record.Offset
	Key       string // of the object
	Damage    bool   // the object is missing or damaged; otherwise the store was unavailable
	Err       error  // names the object and the offsets, but not the topic
}

// Failures lists what cannot be read at present, in the order of the logs. A nil Reader has none.
func (r *Reader) Failures() (all []Failure) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	for _, f := range r.failures {
		all = append(all, Failure{f.origin.topic, f.origin.partition, f.from, f.to, f.key(), f.damage, f.err})
	}
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	return all
}
