package scan

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	fetchBytes = 512 << 10
	fetchWait  = 10 * time.Second
	// mergeBytes is shared by the fetches of partitions that are read together.
	mergeBytes = 4 << 20
)

// cursor reads the records of a partition. Its Record is valid until the next call of next.
type cursor struct {
	record.Record
	partition
	buffers
	of         *Scanner
	from, end  record.Offset // of the batches that are still to be opened
	reportFrom record.Offset // an earlier scan has reported the unreadable records before it
	maxBytes   int
	err        error

	gap        bool // records were removed among the offsets that it has passed
	firstFetch time.Time
	fetchAge   time.Duration // from the first fetch to the latest response after it
	gapAge     time.Duration // the fetchAge at the latest gap

	emptyOffsets record.Offset // just before from, which checkGaps has yet to compare

	compactionEnd record.Offset   // the highest of its fetches
	removals      broker.Removals // of its last fetch
	createTimeEnd record.Offset   // the records that it has opened from here on have the broker's timestamps

	reader  record.Reader
	first   record.Offset // the reader's records before it are skipped
	batches [][]byte
	rest    []byte // of the current entry of batches
	release func()

	borrows  bool      // its fetches may return the store's own memory
	copied   []byte    // see returnLoan
	parallel *parallel // may be nil

	parked   []record.Record // copies of the next records: see park
	onlyTime bool            // of Record only the timestamp is kept, and next reads it again
}

func (s *Scanner) cursors(topic string, maxBytes int) (all []*cursor) {
	for p, e := range s.extents[topic] {
		at := partition{topic, record.Partition(p)}
		all = append(all, &cursor{partition: at, of: s, from: e.start, end: e.end, reportFrom: s.reported[at], maxBytes: maxBytes})
	}
	return all
}

func closeAll(cursors []*cursor) {
	for _, c := range cursors {
		c.close()
	}
}

// close frees the cursor's records and their memory. It can go on with another fetch.
func (c *cursor) close() {
	c.dropRecords()
	if c.parallel != nil {
		c.parallel.release()
	}
	c.copied, c.parallel = nil, nil
	c.tryHold(0)
}

func (c *cursor) dropRecords() {
	if c.release != nil {
		c.release()
	}
	c.release, c.batches, c.rest, c.parked, c.onlyTime = nil, nil, nil, nil, false
	c.reader, c.Record = record.Reader{}, record.Record{}
}

// next advances to the next record. After it has returned false, err is nil at the end of the partition.
func (c *cursor) next(ctx context.Context) bool {
	if len(c.parked) > 0 {
		c.Record, c.parked = c.parked[0], c.parked[1:]
		return true
	}
	for c.err == nil {
		if c.nextOfBatch() {
			return true
		}
		if c.err = c.reader.Err(); c.err != nil || c.from >= c.end {
			break
		}
		c.err = c.advance(ctx)
	}
	if code := fault.CodeOf(c.err); c.err != nil && !code.Denied() && code != fault.AuthenticationFailed {
		c.err = fmt.Errorf("read %s/%d at offset %d: %w", c.topic, c.number, c.from, c.err)
	}
	c.close()
	return false
}

func (c *cursor) nextOfBatch() bool {
	for c.reader.Next(&c.Record) {
		if c.Offset >= c.first && c.Offset < c.end {
			return true
		}
	}
	return false
}

// nextInMemory is next as far as that neither fetches nor decompresses, so the earlier records stay valid. It leaves errors to next.
func (c *cursor) nextInMemory(ctx context.Context) bool {
	for c.err == nil && !c.nextOfBatch() {
		if b, _, err := record.Next(c.rest); err != nil || b.Codec() != record.CodecNone || c.reader.Err() != nil || c.from >= c.end {
			return false
		}
		c.err = c.advance(ctx)
	}
	return c.err == nil
}

// returnLoan copies a response and releases it, because the query may wait for its client for any time.
func (c *cursor) returnLoan() {
	if c.copied = c.copied[:0]; cap(c.copied) < c.fetched {
		c.copied = make([]byte, 0, c.fetched)
	}
	for _, b := range c.batches {
		c.copied = append(c.copied, b...)
	}
	c.dropRecords()
	c.rest = c.copied
}

// advance takes one step towards the next batch with records.
func (c *cursor) advance(ctx context.Context) error {
	switch {
	case len(c.rest) > 0:
	case len(c.batches) > 0:
		c.rest, c.batches = c.batches[0], c.batches[1:]
		return nil
	default:
		err := c.of.retry(ctx, func() error { return c.fetch(ctx) })
		if err == nil {
			_, err = c.fit(ctx)
		}
		if err == nil && c.borrows && len(c.batches) > 0 {
			c.returnLoan()
		}
		return err
	}
	b, rest, err := record.Next(c.rest)
	if err != nil {
		return err
	}
	if err := c.checkGaps(b); err != nil {
		return err
	}
	if hasGap(c.from, b) {
		c.gap, c.gapAge = true, c.fetchAge
	}
	c.rest, c.first, c.from = rest, c.from, max(c.from, b.LastOffset()+1)
	if b.Control() || b.Count() == 0 {
		return nil
	}
	if !b.LogAppendTime() {
		c.createTimeEnd = c.from
	}
	if err := c.of.Owner.Check(); err != nil {
		return err
	}
	opened, err := c.open(ctx, b)
	if !opened {
		c.from = c.first // the batch is fetched again
	}
	return err
}

func (c *cursor) fetch(ctx context.Context) error {
	c.dropRecords()
	s, maxBytes := c.of, c.reserve()
	wait := min(fetchWait, cmp.Or(s.timeout, fetchWait))
	began := time.Now()
	f, err := awaitFetch(ctx, s.Port, broker.Fetch{
		Who: s.Who, MinBytes: 1, MaxBytes: maxBytes, Deadline: began.Add(wait), ReadCommitted: !s.uncommitted, Borrow: c.borrows,
		Partitions: []broker.FetchPartition{{
			Topic: c.topic, TopicID: s.Topics[c.topic].ID, Partition: c.number, From: c.from, MaxBytes: maxBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}},
	})
	if err != nil {
		return err
	}
	if c.firstFetch.IsZero() {
		c.firstFetch = began
	} else {
		c.fetchAge = time.Since(c.firstFetch)
	}
	got := f.Partitions[0]
	c.release, c.batches, c.removals = f.Release, got.Batches, got.Removals
	c.compactionEnd = max(c.compactionEnd, got.CompactionEnd)
	bytes := 0
	for _, b := range got.Batches {
		bytes += len(b)
	}
	c.fetched = max(c.fetched, bytes)
	switch trimmed := fault.CodeOf(got.Err) == fault.OffsetOutOfRange && got.LogStart > c.from; {
	case trimmed && s.Pins != nil:
		return errChanged(c.topic, whyTrimmed)
	case trimmed:
		s.Owner.Missed(c.topic, c.number, c.from, min(got.LogStart, c.end))
		c.from, s.extents[c.topic][c.number].start = got.LogStart, got.LogStart
		c.gap, c.compactionEnd = true, math.MaxInt64 // a NATS stream moves its start past replaced records without a compaction pass
		return nil
	case got.Err == nil && got.Pending:
		return fault.New(fault.RequestTimedOut, "the object store has not sent the records at offset %d in time", c.from)
	case got.Err == nil && len(got.Batches) == 0:
		return fault.New(fault.RequestTimedOut, "the partition's leader has sent no records")
	}
	return got.Err
}

// awaitFetch releases a response that arrives after ctx has ended.
func awaitFetch(ctx context.Context, port Port, f broker.Fetch) (broker.Fetched, error) {
	responses := make(chan broker.Fetched, 1)
	discard := func() {
		select {
		case late := <-responses:
			if late.Release != nil {
				late.Release()
			}
		default:
		}
	}
	cancel := port.Fetch(f, func(response broker.Fetched) {
		if responses <- response; ctx.Err() != nil {
			discard()
		}
	})
	select {
	case response := <-responses:
		return response, nil
	case <-ctx.Done():
		cancel()
		discard()
		return broker.Fetched{}, context.Cause(ctx)
	}
}
