package validation

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	// readPause is the least time between two reads of the registry. Each asks the leader of _schemas, so it bounds what a flood of
	// unknown ids costs the cluster.
	readPause = 10 * time.Millisecond
	// readTimeout ends a read that hangs. The registry keeps what it has read of its topic, so a long first read goes on in the next.
	readTimeout = maxWait
)

// readBackoff is the pause after a read, which grows while reads fail.
var readBackoff = backoff.Policy{Min: readPause, Max: 250 * time.Millisecond}

var errNotOpen = errors.New("the node is starting")

// read is one read of the registry, which all writes share that wait for it.
type read struct {
	done chan struct{}
	err  error // set before done is closed
}

// requestRead returns a read that has not begun yet. After Close it never ends.
func (v *Validator) requestRead() *read {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.next == nil {
		v.next = &read{done: make(chan struct{})}
	}
	if !v.reading.Load() && v.running.Err() == nil {
		v.reading.Store(true)
		v.goroutines.Go(v.readWhileRequested)
	}
	return v.next
}

func (v *Validator) readWhileRequested() {
	for failures := 0; ; {
		v.mu.Lock()
		r, registry := v.next, v.registry
		v.next = nil
		v.reading.Store(r != nil)
		v.mu.Unlock()
		if r == nil {
			return
		}
		r.err = v.readView(registry)
		close(r.done)
		if failures++; r.err == nil {
			failures = 0
		}
		if readBackoff.Wait(v.running, failures) != nil {
			return
		}
	}
}

func (v *Validator) readView(registry Registry) error {
	if registry == nil {
		return errNotOpen
	}
	ctx, cancel := context.WithTimeout(v.running, readTimeout)
	defer cancel()
	next := &view{read: v.reads.Add(1), began: v.now()}
	if previous := v.view.Load(); previous != nil {
		next.catalog = previous.catalog
	}
	err := registry.ReadRevision(ctx, func(s *schema.Registry, revision any) {
		if next.catalog == nil || next.revision != revision {
			next.catalog = newCatalog(revision, s.Versions("", schema.NotDeleted), next.catalog)
		}
	})
	if err == nil {
		v.view.Store(next)
	}
	return err
}

// awaitView blocks until there is a view from a read with a higher number. Its error is that of the last read, if one has ended.
func (v *Validator) awaitView(ctx context.Context, after uint64) (err error) {
	for {
		if seen := v.view.Load(); seen != nil && seen.read > after {
			return nil
		}
		r := v.requestRead()
		select {
		case <-r.done:
			err = r.err
		case <-ctx.Done():
			return cmp.Or(err, ctx.Err())
		}
	}
}

// parse gives schemas their record names. The registry parses one schema at a time, which bounds the memory, so a schema that many
// writers wait for is parsed only for the first.
func (v *Validator) parse(ctx context.Context, schemas map[*knownSchema]struct{}) error {
	v.mu.Lock()
	registry := v.registry
	v.mu.Unlock()
	return backoff.Retry(ctx, readBackoff, func() (bool, error) {
		err := registry.Read(ctx, func(r *schema.Registry) error {
			for s := range schemas {
				if s.names.Load() != nil {
					continue
				}
				parsed, err := r.Parse(s.Schema)
				if err != nil && ctx.Err() != nil { // the registry stops parsing then
					return ctx.Err()
				}
				s.names.Store(namesOf(s.Type, parsed))
			}
			return nil
		})
		return err != nil, err
	})
}
