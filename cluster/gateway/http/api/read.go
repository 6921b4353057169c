package api

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// reportEvery is how often progress is reported.
	reportEvery = 250 * time.Millisecond
	// followWait is how long a follower waits before it looks for new partitions.
	followWait = 2 * time.Second
	// stuckAfter is how long a read retries partitions that return errors.
	stuckAfter = 30 * time.Second
	// delayPerPartition is a delay that keeps a follower of thousands of partitions from fetching them all in a busy loop.
	delayPerPartition = 50 * time.Microsecond

	fetchBytes, partitionBytes = 1 << 20, 256 << 10
	partitionsAtOnce           = 128  // while catching up
	fullCursor                 = 1000 // a cursor of more partitions leaves out those at 0
)

// progress counts offsets, including those without a record.
type progress struct {
	Read    int64  `json:"read"`
	Matched int    `json:"matched"`
	Total   int64  `json:"total"`
	Cursor  string `json:"cursor"`
	Done    bool   `json:"done"`
	Failed  int64  `json:"failed,omitempty"`  // records for which the filter failed
	Failure string `json:"failure,omitempty"` // the error for the last of them
}

// span is the range to read from a partition, [from, until). [from, at) has been read.
type span struct {
	partition       record.Partition
	from, at, until record.Offset
	failingSince    time.Time
}

// recordReader serves one request for records.
type recordReader struct {
	call
	*search
	topic broker.Topic
	spans []*span
	limit int // -1: none
	out   *router.Stream

	reports    bool
	following  bool // it has caught up, and the end offsets move
	told       progress
	reportedAt time.Time
	matched    int
	tries      int // consecutive fetches in which a partition failed
	batch      record.Reader
}

var errEnough = errors.New("the limit is reached")

func (c call) read() (err error) {
	if err = c.Throttle(router.Fetch); err != nil {
		return err
	}
	r := &recordReader{call: c, reports: c.Flag("progress")}
	if err = r.prepare(); err != nil {
		return err
	}
	if r.out, err = c.Lines(); err != nil {
		return err
	}
	if err = r.report(false); err == nil && r.limit != 0 {
		if err = r.catchUp(); err == nil && c.Flag("follow") {
			err = r.follow()
		}
	}
	if err != nil && !errors.Is(err, errEnough) {
		return cmp.Or(r.report(false), err) // the cursor says where to continue
	}
	return r.report(true)
}

func (r *recordReader) prepare() (err error) {
	name := r.PathValue("topic")
	if err = r.Port.Authorize(r.Who, access.Read, topicNamed(name)); err != nil {
		return err
	}
	if r.topic, err = r.call.topic(name); err != nil {
		return err
	}
	if r.limit, err = r.number("limit", -1); err != nil {
		return err
	}
	if r.query.Get("until") != "" && r.Flag("follow") {
		return invalid("until and follow exclude each other").WithHint("give one of them")
	}
	if r.search, err = r.newSearch(name); err != nil {
		return err
	}
	wanted, err := chosen(r.topic, r.query.Get("partition"))
	if err != nil {
		return err
	}
	held, err := r.knownExtents(wanted, true)
	if err != nil {
		return err
	}
	from, err := r.offsetsOf("from", cmp.Or(r.query.Get("from"), "earliest"), wanted, held)
	if err != nil {
		return err
	}
	until, err := r.offsetsOf("until", cmp.Or(r.query.Get("until"), "latest"), wanted, held)
	if err != nil {
		return err
	}
	for i, w := range wanted {
		r.spans = append(r.spans, &span{partition: w.Partition, from: from[i], at: from[i], until: max(until[i], from[i])})
	}
	return nil
}

// catchUp reads up to the end offsets that the partitions had when the request began.
func (r *recordReader) catchUp() error {
	open := slices.Clone(r.spans)
	for {
		open = slices.DeleteFunc(open, func(s *span) bool { return s.at >= s.until })
		if len(open) == 0 {
			return nil
		}
		if err := r.step(open[:min(len(open), partitionsAtOnce)], reportEvery); err != nil {
			return err
		}
	}
}

// follow reads new records, also from partitions that are added.
func (r *recordReader) follow() error {
	r.following = true
	for turn := 0; ; turn++ {
		for n := len(r.spans); n < len(r.topic.Partitions) && r.query.Get("partition") == ""; n++ {
			r.spans = append(r.spans, &span{partition: record.Partition(n)})
		}
		wait := followWait
		if read, total := r.counts(); r.reports && (read != r.told.Read || total != r.told.Total) {
			wait = reportEvery
		}
		first := turn % len(r.spans) // rotate, because the first partitions get the fetch's bytes
		if err := r.step(slices.Concat(r.spans[first:], r.spans[:first]), wait); err != nil {
			return err
		}
		if read, total := r.counts(); read == total && len(r.spans) > partitionsAtOnce {
			if err := backoff.Sleep(r.Context(), time.Duration(len(r.spans))*delayPerPartition); err != nil {
				return err
			}
		}
	}
}

// step fetches once, and sends the matches. Each batch that is decoded counts for the quota, even if the search skips it.
func (r *recordReader) step(spans []*span, wait time.Duration) (err error) {
	if err := r.AwaitQuota(r.Context(), router.Fetch); err != nil {
		return err
	}
	a, err := r.fetch(spans, wait)
	defer a.Release()
	if err != nil {
		return err
	}
	if r.topic, err = r.refresh(r.topic); err != nil {
		return err
	}
	none := !slices.ContainsFunc(a.Partitions, func(p broker.FetchedPartition) bool { return len(p.Batches) > 0 })
	refused := false
	for i, p := range a.Partitions {
		if p.Err != nil {
			refused, err = true, r.recoverFrom(spans[i], p.Err)
		} else {
			err = r.take(spans[i], p, none)
		}
		if err != nil {
			return err
		}
	}
	if err := r.reportInTime(); err != nil {
		return err
	}
	if err := r.out.Flush(); err != nil {
		return err
	}
	if !refused || !none {
		r.tries = 0
		return nil
	}
	r.tries++
	return retryBackoff.Wait(r.Context(), r.tries)
}

func (r *recordReader) fetch(spans []*span, wait time.Duration) (broker.Fetched, error) {
	f := broker.Fetch{
		Who: r.Who, MinBytes: 1, MaxBytes: fetchBytes, ReadCommitted: true, Deadline: r.Now().Add(wait),
		Partitions: make([]broker.FetchPartition, len(spans)),
	}
	for i, s := range spans {
		f.Partitions[i] = broker.FetchPartition{
			Topic: r.topic.Name, TopicID: r.topic.ID, Partition: s.partition, From: s.at, MaxBytes: partitionBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}
	}
	answer := make(chan broker.Fetched, 1)
	cancel := r.Fetch(f, func(a broker.Fetched) { answer <- a })
	select {
	case a := <-answer:
		return a, r.Context().Err()
	case <-r.Context().Done():
		cancel()
		return <-answer, r.Context().Err() // the canceled fetch returns at once
	}
}

// recoverFrom returns nil for an error that the next fetch may not meet.
func (r *recordReader) recoverFrom(s *span, cause error) error {
	if s.failingSince.IsZero() {
		s.failingSince = r.Now()
	}
	if errors.Is(cause, fault.OffsetOutOfRange) { // retention may have overtaken the reader
		a, err := r.lookUp([]broker.PartitionName{{Topic: r.topic.Name, Partition: s.partition}}, broker.TimestampEarliest, true)
		if err == nil && a[0].Err == nil && a[0].Offset > s.at {
			r.advance(s, a[0].Offset)
			return nil
		}
	} else if !retriable(cause) {
		return fmt.Errorf("partition %d at offset %d: %w", s.partition, s.at, cause)
	}
	if r.Now().Sub(s.failingSince) > stuckAfter {
		return fmt.Errorf("partition %d at offset %d: %w", s.partition, s.at, cause)
	}
	return nil
}

// advance never moves back, nor beyond a fixed end.
func (r *recordReader) advance(s *span, to record.Offset) {
	if r.following {
		s.until = max(s.until, to)
	}
	s.at = max(s.at, min(to, s.until))
}

// take sends the matching records of one partition. none says that the whole fetch response has no batch.
func (r *recordReader) take(s *span, p broker.FetchedPartition, none bool) error {
	s.failingSince = time.Time{}
	if r.following {
		s.until = max(s.until, p.LastStable)
	}
	if none && !p.Pending { // compaction has left nothing: a fetch returns its first batch whatever the size
		r.advance(s, p.LastStable)
	}
	for _, left := range p.Batches {
		for len(left) > 0 && (r.following || s.at < s.until) {
			b, prefixEnd, err := record.Next(left)
			if err == nil && !b.Control() && b.Count() > 0 {
				r.Count(router.Fetch, len(left)-len(prefixEnd))
				err = r.takeBatch(s, b)
			}
			if err != nil {
				return err
			}
			r.advance(s, b.LastOffset()+1)
			left = prefixEnd
		}
	}
	return nil
}

func (r *recordReader) takeBatch(s *span, b record.Batch) error {
	release, err := r.Memory().Open(r.Context(), &r.batch, b, 0)
	defer release()
	if err != nil {
		return err
	}
	var rec record.Record
	for r.batch.Next(&rec) {
		if rec.Offset < s.at || rec.Offset >= s.until && !r.following {
			continue
		}
		shown, err := r.match(s.partition, &rec)
		if err == nil && shown != nil {
			r.matched++
			err = r.out.Add("", shown)
		}
		if err != nil {
			return err
		}
		if r.advance(s, rec.Offset+1); r.matched == r.limit {
			return errEnough
		}
		if err := r.reportInTime(); err != nil {
			return err
		}
	}
	return r.batch.Err()
}

func (r *recordReader) counts() (read, total int64) {
	for _, s := range r.spans {
		read, total = read+int64(s.at-s.from), total+int64(s.until-s.from)
	}
	return read, total
}

// reportInTime reports progress when it is due, which also ends a search whose client has disconnected. A follower without new
// progress sends nothing.
func (r *recordReader) reportInTime() error {
	if time.Since(r.reportedAt) < reportEvery {
		return nil
	}
	if read, total := r.counts(); r.following && read == r.told.Read && total == r.told.Total {
		return nil
	}
	if err := r.Context().Err(); err != nil {
		return err
	}
	return r.report(false)
}

func (r *recordReader) report(done bool) error {
	r.told, r.reportedAt = progress{Matched: r.matched, Done: done, Failed: r.failed, Failure: r.failure}, time.Now()
	r.told.Read, r.told.Total = r.counts()
	if !r.reports {
		return r.out.Flush()
	}
	var cursor []byte
	for i, s := range r.spans {
		if i == 0 || s.at > 0 || len(r.spans) <= fullCursor {
			cursor = fmt.Appendf(cursor, ",%d:%d", s.partition, s.at)
		}
	}
	r.told.Cursor = string(cursor[1:])
	if err := r.out.Add("", map[string]progress{"progress": r.told}); err != nil {
		return err
	}
	return r.out.Flush()
}
