package client

import (
	"context"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
)

// Pair is a key and a value to send.
type Pair[K, V any] struct {
	Key   K
	Value V
}

// P makes a Pair.
func P[K, V any](key K, value V) Pair[K, V] { return Pair[K, V]{key, value} }

// SendPairs writes pairs to a typed topic; see SendAll.
func SendPairs[K, V any](ctx context.Context, c *Client, t topology.Topic[K, V], pairs ...Pair[K, V]) error {
	return SendAll(ctx, c, t, func(yield func(K, V) bool) {
		for _, p := range pairs {
			if !yield(p.Key, p.Value) {
				return
			}
		}
	})
}

// SendAll writes a sequence of keys and values to a typed topic, in batches, and returns when every record is acknowledged or has
// failed. It stops at the first rejected record and returns its error; the records before it, and some after it, may have been
// written. Errors: those of Send.
func SendAll[K, V any](ctx context.Context, c *Client, t topology.Topic[K, V], pairs iter.Seq2[K, V]) error {
	var refused atomic.Pointer[error]
	n := 0
	for k, v := range pairs {
		if ctx.Err() != nil || refused.Load() != nil {
			break
		}
		at := n
		SendAsync(ctx, c, t, k, v, func(d Delivery) {
			if d.Err != nil {
				err := fmt.Errorf("send record %d to topic %s: %w", at, t.Name, d.Err)
				refused.CompareAndSwap(nil, &err)
			}
		})
		n++
	}
	err := c.Flush(ctx)
	if why := refused.Load(); why != nil {
		return *why
	}
	if err == nil && ctx.Err() != nil {
		err = fault.New(fault.RequestTimedOut, "sent %d records to topic %s, not all: %w", n, t.Name, context.Cause(ctx))
	}
	return err
}

// Read returns n records of a typed topic, beginning at from, and waits until they exist. Records of one partition are in order;
// partitions interleave as they arrive. If ctx ends first, or a record cannot be decoded, Read returns the records so far with
// the error, which wraps context.Cause(ctx).
func Read[K, V any](ctx context.Context, c *Client, t topology.Topic[K, V], from Start, n int) ([]Typed[K, V], error) {
	var read []Typed[K, V]
	if n <= 0 {
		return read, nil
	}
	for r, err := range Follow(ctx, c, t, from) {
		if err != nil {
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}
			return read, fmt.Errorf("read topic %s: %d of %d records: %w", t.Name, len(read), n, err)
		}
		r.Record = r.Record.Clone() // its bytes are valid only until the next record
		read = append(read, r)
		if len(read) == n {
			break
		}
	}
	return read, nil
}

// Follow reads all partitions of a typed topic indefinitely, beginning at from. It is Records with its own consumer, which uses
// the client's Isolation. A missing topic is created if the cluster creates topics on first use, so a reader may start before the
// first writer; otherwise the loop yields fault.UnknownTopicOrPartition and ends.
//
//	for rec, err := range client.Follow(ctx, c, Orders, client.FromLatest()) { … }
func Follow[K, V any](ctx context.Context, c *Client, t topology.Topic[K, V], from Start) iter.Seq2[Typed[K, V], error] {
	return func(yield func(Typed[K, V], error) bool) {
		k := c.Consumer()
		defer k.Close()
		_, err := c.catalog.wanted(ctx, t.Name)
		if err == nil {
			err = k.Assign(ctx, t.Name, from)
		}
		if err != nil {
			yield(Typed[K, V]{}, err)
			return
		}
		Records(ctx, k, t)(yield)
	}
}
