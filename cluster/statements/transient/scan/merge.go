package scan

// A merge needs the next record of every partition, but may lack the memory for a batch of each. Then a cursor that has to wait is parked:
// it copies as many of its next records as fit its part of the memory, and drops the batch. It fetches that again when the copies are
// used up. The order of the records is the same either way.
//
// Example: 72 partitions have batches of 1 MiB, and the merge may keep 9 MiB. A parked cursor keeps 128 KiB. If the partitions take turns
// record by record, each batch is fetched about eight times; if they take turns batch by batch, twice.

import (
	"bytes"
	"container/heap"
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// mergeShare divides a client's memory to give what the waiting cursors of a query may keep.
	mergeShare = 4
	// parkedRecordBytes is the memory of a copied record beside its key and value.
	parkedRecordBytes = 128
	parkedHeaderBytes = 48
)

// merge visits the records of all partitions, always the oldest of their next ones. A key may be in several partitions, for example
// after partitions were added.
func (s *Scanner) merge(ctx context.Context, cursors []*cursor, visit func(*cursor) error) error {
	defer closeAll(cursors)
	room := s.Memory.ClientLimit() / mergeShare
	each := room / int64(max(1, len(cursors)))
	wait := func(c *cursor) {
		if s.charged > room && int64(c.charged) > each {
			c.park(int(each))
		}
	}
	var open byTime
	for _, c := range cursors {
		if c.next(ctx) {
			wait(c)
			heap.Push(&open, c)
		} else if c.err != nil {
			return c.err
		}
	}
	for len(open) > 0 {
		c := open[0]
		if !c.onlyTime {
			if err := visit(c); err != nil {
				return err
			}
		}
		switch {
		case c.next(ctx):
			if heap.Fix(&open, 0); open[0] != c {
				wait(c)
			}
		case c.err != nil:
			return c.err
		default:
			heap.Pop(&open)
		}
	}
	return nil
}

// park replaces the cursor's batches with copies of its current and next records, of at most maxBytes.
func (c *cursor) park(maxBytes int) {
	var copies []record.Record
	r, held := c.Record, 0
	for more := true; more; more = c.reader.Next(&r) {
		size := parkedRecordBytes + len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			size += parkedHeaderBytes + len(h.Key) + len(h.Value)
		}
		if r.Offset >= c.end || held+size > maxBytes {
			c.from = r.Offset
			break
		}
		copies, held = append(copies, cloneRecord(r)), held+size
	}
	c.err = c.reader.Err() // next reports it after the copies
	c.dropRecords()
	c.tryHold(held) // less than before
	if len(copies) == 0 {
		c.TimestampMs, c.onlyTime = r.TimestampMs, true
	} else {
		c.Record, c.parked = copies[0], copies[1:]
	}
}

func cloneRecord(r record.Record) record.Record {
	r.Key, r.Value, r.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range r.Headers {
		r.Headers[i] = record.Header{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)}
	}
	return r
}

// byTime is a heap of cursors.
type byTime []*cursor

func (h byTime) Len() int           { return len(h) }
func (h byTime) Less(i, j int) bool { return h[i].TimestampMs < h[j].TimestampMs }
func (h byTime) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byTime) Push(c any)        { *h = append(*h, c.(*cursor)) }

func (h *byTime) Pop() (last any) {
	last, *h = (*h)[len(*h)-1], (*h)[:len(*h)-1]
	return last
}
