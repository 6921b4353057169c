package runner

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Ranges implements mirror.Logs.
func (l mirrorLogs) Ranges(ctx context.Context, parts []mirror.Partition) []mirror.Range {
	errs := make([]error, len(parts))
	for i, p := range parts {
		use := ReadTopic
		if t, ok := l.Port.Table().TopicByID(p.ID); ok && l.owns(t) {
			use = WriteTopic
		}
		if errs[i] = l.checkExists(p); errs[i] == nil {
			errs[i] = l.Allow(use, p.Topic)
		}
	}
	return l.ranges(ctx, parts, errs)
}

// checkExists has an error that is not retried.
func (l mirrorLogs) checkExists(p mirror.Partition) error {
	switch t, ok := l.Port.Table().TopicByID(p.ID); {
	case !ok || t.Name != p.Topic:
		return fmt.Errorf("topic %s has been deleted: %w", p.Topic, mirror.ErrNotMirrored)
	case p.Number < 0 || int(p.Number) >= len(t.Partitions):
		return fmt.Errorf("topic %s has no partition %d here", p.Topic, p.Number)
	}
	return nil
}

// ranges asks for the partitions whose element of errs is nil.
func (l mirrorLogs) ranges(ctx context.Context, parts []mirror.Partition, errs []error) []mirror.Range {
	out := make([]mirror.Range, len(parts))
	retryItems(ctx, errs, partitionTimeout, retriable, func(items []int) []error {
		queries := make([]broker.OffsetQuery, 0, 2*len(items))
		for _, i := range items {
			for _, at := range [...]int64{broker.TimestampEarliest, broker.TimestampLatest} {
				queries = append(queries, broker.OffsetQuery{Topic: parts[i].Topic, Partition: parts[i].Number, Epoch: record.NoEpoch, TimestampMs: at})
			}
		}
		answers, err := caller.Await(ctx, func(done func([]broker.OffsetAnswer)) {
			l.Port.ListOffsets(l.who, queries, l.after(partitionTimeout), done)
		})
		got := make([]error, len(items))
		for n, i := range items {
			if got[n] = err; err == nil {
				out[i], got[n] = l.rangeOf(parts[i], answers[2*n], answers[2*n+1])
			}
		}
		return got
	})
	for i := range out {
		out[i].Err = errs[i]
	}
	return out
}

func (l mirrorLogs) rangeOf(p mirror.Partition, start, end broker.OffsetAnswer) (mirror.Range, error) {
	if err := l.checkExists(p); err != nil { // the request has only the name
		return mirror.Range{}, err
	}
	switch {
	case start.Err != nil:
		return mirror.Range{}, start.Err
	case end.Err != nil:
		return mirror.Range{}, end.Err
	case end.EndUnknown:
		return mirror.Range{}, fmt.Errorf("damage has taken the end of %s/%d; `millstream cluster health` says what to do", p.Topic, p.Number)
	}
	return mirror.Range{Start: min(start.Offset, end.Offset), End: end.Offset}, nil
}

// Attach implements mirror.Logs.
func (l mirrorLogs) Attach(ctx context.Context, parts []mirror.Partition) []mirror.Range {
	errs := make([]error, len(parts))
	for i, p := range parts {
		_, errs[i] = l.mirrored(p.Topic, p.ID, WriteTopic)
	}
	out := l.ranges(ctx, parts, errs)
	var questions []meta.TopicChange
	asked := map[record.TopicID]bool{}
	for i, p := range parts {
		if out[i].Err == nil && !asked[p.ID] {
			questions, asked[p.ID] = append(questions, meta.TopicChange{Topic: p.Topic, AsMirror: p.ID}), true
			l.Progress.used(p.Topic, moved{})
		}
	}
	confirmed := l.alterEach(ctx, questions)
	for i, p := range parts {
		if err := confirmed[p.ID]; out[i].Err == nil && err != nil {
			out[i] = mirror.Range{Err: err}
		}
	}
	return out
}

// Read implements mirror.Logs.
func (l mirrorLogs) Read(ctx context.Context, reads []mirror.Read, maxBytes int, wait time.Duration) []mirror.Records {
	out, errs := make([]mirror.Records, len(reads)), make([]error, len(reads))
	for i, r := range reads {
		if errs[i] = l.checkExists(r.Partition); errs[i] == nil {
			errs[i] = l.Allow(ReadTopic, r.Topic)
		}
	}
	found := false
	again := func(err error) bool { return !found && retriable(err) && fault.CodeOf(err) != fault.CorruptRecord }
	retryItems(ctx, errs, partitionTimeout, again, func(items []int) []error {
		fetched, err := l.fetch(ctx, pick(reads, items), maxBytes, wait)
		got := make([]error, len(items))
		for n, i := range items {
			if got[n] = err; err == nil {
				out[i] = recordsOf(reads[i].From, fetched[n])
				got[n] = out[i].Err
				found = found || out[i].Next > reads[i].From
			}
		}
		return got
	})
	for i, r := range reads {
		out[i].Next, out[i].Err = max(out[i].Next, r.From), errs[i]
	}
	return out
}

func (l mirrorLogs) fetch(ctx context.Context, reads []mirror.Read, maxBytes int, wait time.Duration) ([]broker.FetchedPartition, error) {
	f := broker.Fetch{Who: l.who, MinBytes: 1, MaxBytes: maxBytes, Deadline: l.after(wait), ReadCommitted: true, Borrow: true}
	for _, r := range reads {
		f.Partitions = append(f.Partitions, broker.FetchPartition{
			Topic: r.Topic, TopicID: r.ID, Partition: r.Number, From: r.From, MaxBytes: r.MaxBytes, Epoch: record.NoEpoch,
			LastEpoch: cmp.Or(r.Epoch, record.NoEpoch),
		})
	}
	cancel := func() {}
	parts, err := caller.Await(ctx, func(done func([]broker.FetchedPartition)) {
		cancel = l.Port.Fetch(f, func(a broker.Fetched) { done(keep(a)) })
	})
	if err != nil {
		cancel()
	}
	return parts, err
}

// recordsOf leaves out the batches without records, which include the aborted ones.
func recordsOf(from record.Offset, p broker.FetchedPartition) mirror.Records {
	r := mirror.Records{Next: from, Start: p.LogStart, End: p.LastStable, Err: p.Err}
	if p.Diverging != nil {
		r.Err = mirror.ErrDiverged
	}
	if r.Err != nil {
		return r
	}
	for _, raw := range p.Batches {
		b := record.Batch(raw)
		if r.Next, r.Epoch = max(r.Next, b.LastOffset()+1), max(0, b.LeaderEpoch()); b.Count() > 0 && !b.Control() {
			r.Batches = append(r.Batches, b)
		} else if !b.Control() {
			r.Emptied = b
		}
	}
	return r
}
