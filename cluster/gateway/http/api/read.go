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
	// reportEvery is how often progress is told.
	reportEvery = 250 * time.Millisecond
	// followWait is how long a follower waits before it looks for new partitions.
	followWait = 2 * time.Second
	// stuckAfter is how long a read waits for partitions that refuse it.
	stuckAfter = 30 * time.Second
	// restPerPartition keeps a follower of thousands of partitions from asking for all of them without a pause.
	restPerPartition = 50 * time.Microsecond

	fetchBytes, partitionBytes = 1 << 20, 256 << 10
	partitionsAtOnce           = 128  // while what is there is read
	fullCursor                 = 1000 // a cursor of more partitions leaves out those at 0
)

// progress counts offsets as read, also those without a record.
type progress struct {
	Read    int64  `json:"read"`
	Matched int    `json:"matched"`
	Total   int64  `json:"total"`
	Cursor  string `json:"cursor"`
	Done    bool   `json:"done"`
	Failed  int64  `json:"failed,omitempty"`  // records for which the filter had no answer
	Failure string `json:"failure,omitempty"` // why, for the last of them
}

// span is what is read of a partition: [from, until), of which [from, at) has been.
type span struct {
	partition       record.Partition
	from, at, until record.Offset
	refusedSince    time.Time
}

// reading is one request for records.
type reading struct {
	call
	*search
	topic broker.Topic
	spans []*span
	limit int // -1: none
	out   *router.Stream

	reports   bool
	following bool // it has read what was there, and the ends move
	told      progress
	toldAt    time.Time
	matched   int
	tries     int // fetches in a row that were refused in part
	batch     record.Reader
}

var errEnough = errors.New("the limit is reached")

func (c call) read() (err error) {
	if err = c.Moves(router.Fetch); err != nil {
		return err
	}
	r := &reading{call: c, reports: c.Flag("progress")}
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
		return cmp.Or(r.report(false), err) // the cursor says where to go on
	}
	return r.report(true)
}

func (r *reading) prepare() (err error) {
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

// catchUp reads up to the ends that the partitions had at the beginning.
func (r *reading) catchUp() error {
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

// follow reads what comes, also in partitions that are added.
func (r *reading) follow() error {
	r.following = true
	for turn := 0; ; turn++ {
		for n := len(r.spans); n < len(r.topic.Partitions) && r.query.Get("partition") == ""; n++ {
			r.spans = append(r.spans, &span{partition: record.Partition(n)})
		}
		wait := followWait
		if read, total := r.counts(); r.reports && (read != r.told.Read || total != r.told.Total) {
			wait = reportEvery
		}
		first := turn % len(r.spans) // the first ones get the room
		if err := r.step(slices.Concat(r.spans[first:], r.spans[:first]), wait); err != nil {
			return err
		}
		if read, total := r.counts(); read == total && len(r.spans) > partitionsAtOnce {
			if err := backoff.Sleep(r.Context(), time.Duration(len(r.spans))*restPerPartition); err != nil {
				return err
			}
		}
	}
}

// step fetches once, and sends what it has found. Each batch that is opened counts for the quota, also one that a search passes over.
func (r *reading) step(spans []*span, wait time.Duration) (err error) {
	if err := r.Pay(r.Context(), router.Fetch); err != nil {
		return err
	}
	a, err := r.fetch(spans, wait)
	defer a.Release()
	if err != nil {
		return err
	}
	if r.topic, err = r.still(r.topic); err != nil {
		return err
	}
	none := !slices.ContainsFunc(a.Partitions, func(p broker.FetchedPartition) bool { return len(p.Batches) > 0 })
	refused := false
	for i, p := range a.Partitions {
		if p.Err != nil {
			refused, err = true, r.getOver(spans[i], p.Err)
		} else {
			err = r.take(spans[i], p, none)
		}
		if err != nil {
			return err
		}
	}
	if err = cmp.Or(r.reportInTime(), r.out.Flush()); err != nil || !refused || !none {
		r.tries = 0
		return err
	}
	r.tries++
	return retryBackoff.Wait(r.Context(), r.tries)
}

func (r *reading) fetch(spans []*span, wait time.Duration) (broker.Fetched, error) {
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
	cancel := r.Port.Fetch(f, func(a broker.Fetched) { answer <- a })
	select {
	case a := <-answer:
		return a, r.Context().Err()
	case <-r.Context().Done():
		cancel()
		return <-answer, r.Context().Err() // it comes at once now
	}
}

// getOver returns nil for a refusal that the next fetch may not meet.
func (r *reading) getOver(s *span, refusal error) error {
	if s.refusedSince.IsZero() {
		s.refusedSince = r.Now()
	}
	if errors.Is(refusal, fault.OffsetOutOfRange) { // retention may have overtaken the reader
		a, err := r.lookUp([]broker.PartitionName{{Topic: r.topic.Name, Partition: s.partition}}, broker.TimestampEarliest, true)
		if err == nil && a[0].Err == nil && a[0].Offset > s.at {
			r.advance(s, a[0].Offset)
			return nil
		}
	} else if !passing(refusal) {
		return fmt.Errorf("partition %d at offset %d: %w", s.partition, s.at, refusal)
	}
	if r.Now().Sub(s.refusedSince) > stuckAfter {
		return fmt.Errorf("partition %d at offset %d: %w", s.partition, s.at, refusal)
	}
	return nil
}

// advance never goes back, nor beyond an end that stands.
func (r *reading) advance(s *span, to record.Offset) {
	if r.following {
		s.until = max(s.until, to)
	}
	s.at = max(s.at, min(to, s.until))
}

// take sends the records of one partition that are wanted. none says that the whole answer has no batch.
func (r *reading) take(s *span, p broker.FetchedPartition, none bool) error {
	s.refusedSince = time.Time{}
	if r.following {
		s.until = max(s.until, p.LastStable)
	}
	if none { // compaction has left nothing: the first batch that is found comes whatever its size
		r.advance(s, p.LastStable)
	}
	for _, left := range p.Batches {
		for len(left) > 0 && (r.following || s.at < s.until) {
			b, behind, err := record.Next(left)
			if err == nil && !b.Control() && b.Count() > 0 {
				r.Count(router.Fetch, len(left)-len(behind))
				err = r.takeBatch(s, b)
			}
			if err != nil {
				return err
			}
			r.advance(s, b.LastOffset()+1)
			left = behind
		}
	}
	return nil
}

func (r *reading) takeBatch(s *span, b record.Batch) error {
	if err := r.batch.Open(b, 0); err != nil {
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

func (r *reading) counts() (read, total int64) {
	for _, s := range r.spans {
		read, total = read+int64(s.at-s.from), total+int64(s.until-s.from)
	}
	return read, total
}

// reportInTime also ends a search whose client has gone. A follower that has nothing new to say is silent.
func (r *reading) reportInTime() error {
	if time.Since(r.toldAt) < reportEvery {
		return nil
	}
	if read, total := r.counts(); r.following && read == r.told.Read && total == r.told.Total {
		return nil
	}
	return cmp.Or(r.Context().Err(), r.report(false))
}

func (r *reading) report(done bool) error {
	r.told, r.toldAt = progress{Matched: r.matched, Done: done, Failed: r.failed, Failure: r.failure}, time.Now()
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
	return cmp.Or(r.out.Add("", map[string]progress{"progress": r.told}), r.out.Flush())
}
