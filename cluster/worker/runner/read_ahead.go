package runner

// While the target takes a merger's batch, a second goroutine decodes the records that are likely to follow: those in the queues, and
// those of the next fetch, which is sent early.
//
// Invariant: reading ahead decides nothing. It moves no offset, runs no transform and keeps no error. Its fetch counts only if the merger
// asks for the same offsets after the Write, and its values only when their records are chosen as usual.

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// The memory of a decoded record is estimated as a constant, a copy of its bytes, and the values in its trees.
	decodedOverhead, valueFootprint = 128, 48
	// maxDecodedFootprint bounds all that a merger has decoded ahead, but for the last record.
	maxDecodedFootprint = 16 << 20
)

var errEnoughDecoded = errors.New("enough is decoded ahead")

// decoded is the result of the converters for the record with an offset and a leader epoch.
type decoded struct {
	offset     record.Offset
	epoch      record.Epoch
	footprint  int64
	key, value data.Value
}

// hasDecoded reports whether reading ahead has passed an offset.
func (q *queue) hasDecoded(offset record.Offset) bool {
	return len(q.decoded) > 0 && offset <= q.decoded[len(q.decoded)-1].offset
}

// decodeQueued is taskEnv.decode for a record that may be decoded already.
func (m *merger) decodeQueued(f *fetched, r *connect.Record) recordError {
	for q := m.queues[f.part]; len(q.decoded) > 0 && q.decoded[0].offset <= f.Offset; {
		d := q.decoded[0]
		q.decoded[0], m.decodedFootprint = decoded{}, m.decodedFootprint-d.footprint
		if q.decoded = q.decoded[1:]; len(q.decoded) == 0 {
			q.decoded = nil
		}
		if d.offset == f.Offset && d.epoch == f.epoch && f.part.rows == nil {
			f.describe(r)
			r.Key, r.Value = d.key, d.value
			return recordError{}
		}
	}
	return m.decode(f, r)
}

// writeReadingAhead is write for the records of a batch.
func (m *merger) writeReadingAhead(batch []*queued) (int, error) {
	if next, fetches := m.planReadAhead(batch); len(next) > 0 || fetches {
		ctx, cancel := context.WithCancel(m.attemptCtx)
		var reader sync.WaitGroup
		defer reader.Wait()
		defer cancel()
		reader.Go(func() {
			// After an error or a panic, the record is decoded again in its turn.
			_ = m.guarded(func() error { return m.readAhead(ctx, next, fetches) })
		})
	}
	return m.write(m.records, m.raw, m.postpone)
}

// planReadAhead returns the queued records to decode, and reports whether it has sent the next fetch.
func (m *merger) planReadAhead(batch []*queued) (next []*queued, fetches bool) {
	defer func() { m.decodedMemory.Hold(m.decodedFootprint) }()
	if slices.ContainsFunc(m.parts, m.isHeldUp) {
		for _, q := range m.queues {
			q.decoded, m.decodedFootprint = nil, 0
		}
		return nil, false
	}
	after, size := make(map[*part]*queue, len(m.queues)), 0 // the queues once the batch is written
	for p, q := range m.queues {
		if after[p] = q; len(q.records) > 0 {
			after[p] = new(*q)
		}
	}
	for _, r := range batch {
		q := after[r.part]
		q.records, q.bytes, q.footprint, size = q.records[1:], q.bytes-r.size(), q.footprint-r.footprint(), size+r.size()
	}
	var lists [][]queued
	lags := false
	for _, p := range m.parts {
		q := after[p]
		if len(q.records) > 0 {
			lists = append(lists, q.records)
		}
		lags = lags || q.end < q.stable && !m.skips(q)
	}
	if isLast := len(batch) < writeRecords && size < writeBytes; isLast && lags {
		skip := func(p *part) bool { return m.skips(after[p]) }
		fetches = m.fetcher.requestEarly(fetchPlan{wait: tickInterval / 10, horizon: m.positions.known, skip: skip})
	}
	return merge(nil, lists), fetches
}

// isHeldUp reports whether a partition's records may not be written in the usual order.
func (m *merger) isHeldUp(p *part) bool {
	q := m.queues[p]
	return q.rejected != nil || q.allowance > 0 || q.extended || p.done < q.overdueEnd
}

// readAhead owns the queues' decoded records until it returns.
func (m *merger) readAhead(ctx context.Context, next []*queued, fetches bool) error {
	limit := min(m.decodedMemory.Hold(m.decodedFootprint)/4, maxDecodedFootprint) // the queues need the memory more
	defer func() { m.decodedMemory.Hold(m.decodedFootprint) }()
	decode := func(f *fetched) error { return m.decodeAhead(ctx, f, limit) }
	for _, r := range next {
		if err := decode(&r.fetched); err != nil {
			return err
		}
	}
	if !fetches || len(next) == writeRecords {
		return nil
	}
	for _, h := range m.fetcher.peek(ctx) {
		if err := h.walk(decode); err != nil {
			return err
		}
	}
	return nil
}

// decodeAhead leaves out the topics of SQL, whose reader may change with each fetch.
func (m *merger) decodeAhead(ctx context.Context, f *fetched, limit int64) error {
	q, footprint := m.queues[f.part], int64(decodedOverhead+f.size())
	switch {
	case ctx.Err() != nil || m.decodedFootprint+footprint > limit:
		return errEnoughDecoded
	case q.hasDecoded(f.Offset) || f.part.rows != nil || m.isSkipped(f):
		return nil
	}
	var r connect.Record
	if bad := m.decodeShared(f, &r); bad.err != nil {
		return bad.err
	}
	footprint += treeFootprint(r.Key.Tree) + treeFootprint(r.Value.Tree)
	q.decoded, m.decodedFootprint = append(q.decoded, decoded{f.Offset, f.epoch, footprint, r.Key, r.Value}), m.decodedFootprint+footprint
	return nil
}

// decodeShared is decode for the time of a write, when reading ahead, Emit and checkFoundKeys may all use the converters.
func (s *taskEnv) decodeShared(f *fetched, r *connect.Record) recordError {
	if c, ok := s.Task.Cluster.(*cluster); ok {
		c.mu.Lock()
		defer c.mu.Unlock()
	}
	return s.decode(f, r)
}

// treeFootprint estimates the bytes of a tree. The size of its record says little: nulls and defaults take next to none in Avro and
// Protobuf, and a converter may decompress.
func treeFootprint(tree any) int64 {
	n := int64(valueFootprint)
	switch tree := tree.(type) {
	case string:
		n += int64(len(tree))
	case []byte:
		n += int64(len(tree))
	case []any:
		for _, element := range tree {
			n += treeFootprint(element)
		}
	case data.Object:
		for _, member := range tree {
			n += treeFootprint(member.Value)
		}
	case data.Map:
		for _, entry := range tree {
			n += treeFootprint(entry.Key) + treeFootprint(entry.Value)
		}
	}
	return n
}

// requestEarly sends the request that take is expected to send, unless one is in flight.
func (f *fetcher) requestEarly(expected fetchPlan) bool {
	if !f.waits || f.early != nil {
		return false
	}
	f.send(expected)
	f.early = map[*part]record.Offset{}
	for _, p := range f.requested {
		f.early[p] = p.next
	}
	return true
}

// adoptEarly reports whether an early request has the partitions and offsets of a plan. It abandons any other.
func (f *fetcher) adoptEarly(plan fetchPlan) bool {
	early := f.early
	if f.early = nil; early == nil {
		return false
	}
	differs := func(p *part) bool {
		from, requested := early[p]
		return requested == plan.skip(p) || requested && from != p.next
	}
	if slices.ContainsFunc(f.parts, differs) {
		f.cancel()
		return false
	}
	return true
}

// peek waits for the response to an early request, and leaves it for take.
func (f *fetcher) peek(ctx context.Context) (results []fetchResult) {
	select {
	case got := <-f.response:
		f.response <- got
		for i, a := range got {
			if p := f.requested[i]; a.Err == nil {
				results = append(results, fetchResult{part: p, from: f.early[p], batches: a.Batches, memory: f.memory})
			}
		}
	case <-ctx.Done():
	}
	return results
}
