package cutover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/time/rate"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	chunkBytes = 1 << 20
	// emptyReads cover a new leader, a quota, and a segment that comes from an object store.
	emptyReads = 20
)

var emptyReadBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: time.Second}

// patient repeats a read that returns nothing although the log has more. It is known to reach the offset least.
func patient(read readFunc, least record.Offset) readFunc {
	return func(ctx context.Context, from record.Offset) (got chunk, _ error) {
		attempts := 0
		err := backoff.Retry(ctx, emptyReadBackoff, func() (retry bool, err error) {
			got, err = read(ctx, from)
			attempts++
			return err == nil && got.next <= from && from < max(got.end, least) && attempts < emptyReads, err
		})
		return got, err
	}
}

func localLog(logs mirror.Logs, p mirror.Partition) readFunc {
	return func(ctx context.Context, from record.Offset) (chunk, error) {
		read := logs.Read(ctx, []mirror.Read{{Partition: p, From: from, MaxBytes: chunkBytes}}, chunkBytes, 0)[0]
		if errors.Is(read.Err, fault.OffsetOutOfRange) {
			if r := logs.Ranges(ctx, []mirror.Partition{p})[0]; r.Err == nil && r.Start > from {
				return chunk{next: r.Start, start: r.Start, end: r.End}, nil
			}
		}
		if read.Err != nil {
			return chunk{}, read.Err
		}
		got := chunk{next: read.Next, start: read.Start, end: read.End}
		for _, b := range read.Batches {
			for r, err := range b.Records(0) {
				if err != nil {
					return chunk{}, err
				}
				if r.Offset >= max(from, read.Start) {
					got.records = append(got.records, r)
				}
			}
		}
		return got, nil
	}
}

// wasCopied returns what reports whether a batch here spans the offset of a record, and is not older. The empty batch that stands for a
// marker has no time.
func wasCopied(logs mirror.Logs, p mirror.Partition) func(context.Context, *record.Record) bool {
	return func(ctx context.Context, r *record.Record) bool {
		read := logs.Read(ctx, []mirror.Read{{Partition: p, From: r.Offset, MaxBytes: 1}}, 1, 0)[0]
		return slices.ContainsFunc(append(read.Batches, read.Emptied), func(b record.Batch) bool {
			return b != nil && b.BaseOffset() <= r.Offset && r.Offset <= b.LastOffset() && b.MaxTimestampMs() >= max(0, r.TimestampMs)
		})
	}
}

// sourceLogs reads the other cluster with the code of franz-go's consumer, which shares nothing with the copier's. The consumer itself
// does not tell when it has passed offsets without records, so nothing would show that a comparison is at its end.
type sourceLogs struct {
	client       *kgo.Client
	decompressor kgo.Decompressor
	fetchBytes   int
	limiter      *rate.Limiter // of bytes; nil for none
}

func newSourceLogs(ctx context.Context, env *site.Env) (*sourceLogs, error) {
	client, err := env.NewSource(ctx, kgo.MaxDecompressBatchBytes(record.MaxDecompressedBytes))
	if err != nil {
		return nil, err
	}
	s := &sourceLogs{client: client, decompressor: client.OptValue(kgo.WithDecompressor).(kgo.Decompressor), fetchBytes: chunkBytes}
	if perSecond := env.Task.Config.Int(site.KeyBytesPerSecond); perSecond > 0 {
		s.fetchBytes = max(1, min(chunkBytes, perSecond/parallelPartitions))
		s.limiter = rate.NewLimiter(rate.Limit(perSecond), s.fetchBytes)
	}
	return s, nil
}

func (s *sourceLogs) log(p mirror.Partition) readFunc {
	reader := site.NewReader(s.client, p.Topic)
	return func(ctx context.Context, from record.Offset) (chunk, error) {
		raw, err := reader.Raw(ctx, p.Number, from, s.fetchBytes)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			if o := site.ListOffsets(ctx, s.client, []mirror.Partition{p})[0]; o.Err == nil && o.Start > from {
				return chunk{next: o.Start, start: o.Start, end: o.Stable}, nil
			}
		}
		if err == nil {
			err = s.pay(ctx, len(raw.RecordBatches))
		}
		if err != nil {
			return chunk{}, err
		}
		options := kgo.ProcessFetchPartitionOpts{Offset: int64(from), IsolationLevel: kgo.ReadCommitted(), Topic: p.Topic}
		fetched, next := kgo.ProcessFetchPartition(options, raw, s.decompressor, nil)
		got := chunk{next: record.Offset(next), start: record.Offset(raw.LogStartOffset), end: site.StableOf(raw)}
		got.records = make([]record.Record, len(fetched.Records))
		for i, r := range fetched.Records {
			got.records[i] = record.Record{Offset: record.Offset(r.Offset), TimestampMs: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value}
			for _, h := range r.Headers {
				got.records[i].Headers = append(got.records[i].Headers, record.Header(h))
			}
		}
		return got, fetched.Err
	}
}

// pay waits for bytes that were fetched. A batch may be larger than the limiter's burst.
func (s *sourceLogs) pay(ctx context.Context, size int) error {
	for ; s.limiter != nil && size > 0; size -= s.fetchBytes {
		if err := s.limiter.WaitN(ctx, min(size, s.fetchBytes)); err != nil {
			return err
		}
	}
	return nil
}
