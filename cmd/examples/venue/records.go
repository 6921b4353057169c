package venue

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Send writes records, each to the partition of its key, and blocks until all are acknowledged. A zero Time stands for now.
func Send[K, V any](ctx context.Context, v *Venue, t topology.Topic[K, V], records ...topology.Record[K, V]) error {
	raw := make([]*kgo.Record, len(records))
	for i, r := range records {
		key, keyErr := encode(t.Key, serde.Info{Topic: t.Name, IsKey: true}, r.Key, r.NullKey)
		value, valueErr := encode(t.Value, serde.Info{Topic: t.Name}, r.Value, r.NullValue)
		if err := errors.Join(keyErr, valueErr); err != nil {
			return fmt.Errorf("encode record %d for topic %s: %w", i, t.Name, err)
		}
		raw[i] = &kgo.Record{Topic: t.Name, Key: key, Value: value, Timestamp: r.Time}
		for _, h := range r.Headers {
			raw[i].Headers = append(raw[i].Headers, kgo.RecordHeader(h))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	if err := v.client.ProduceSync(ctx, raw...).FirstErr(); err != nil {
		return fmt.Errorf("write to topic %s: %w", t.Name, err)
	}
	return nil
}

// Read returns the first n committed records of a topic, and blocks until there are as many. Records of one partition are in
// order.
func Read[K, V any](ctx context.Context, v *Venue, t topology.Topic[K, V], n int) ([]topology.Record[K, V], error) {
	r, err := Follow(v, t)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return r.Next(ctx, n)
}

// Reader reads the committed records of a topic, some at a time. It is not safe for concurrent use.
type Reader[K, V any] struct {
	topic  topology.Topic[K, V]
	client *kgo.Client
}

// Follow begins to read a topic at its oldest records. The caller closes the Reader.
func Follow[K, V any](v *Venue, t topology.Topic[K, V]) (*Reader[K, V], error) {
	cl, err := v.dial(kgo.ConsumeTopics(t.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(10*pollInterval))
	if err != nil {
		return nil, err
	}
	return &Reader[K, V]{t, cl}, nil
}

// Next returns the next n records, and blocks until they have come.
func (r *Reader[K, V]) Next(ctx context.Context, n int) ([]topology.Record[K, V], error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	records := make([]topology.Record[K, V], 0, n)
	for len(records) < n {
		fetches := r.client.PollRecords(ctx, n-len(records))
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read topic %s, after %d of %d records: %w", r.topic.Name, len(records), n, err)
		}
		for raw := range fetches.RecordsAll() {
			rec, err := r.decode(raw)
			if err != nil {
				return nil, fmt.Errorf("decode %s/%d@%d: %w", raw.Topic, raw.Partition, raw.Offset, err)
			}
			records = append(records, rec)
		}
	}
	return records, nil
}

// Close closes the Reader.
func (r *Reader[K, V]) Close() { r.client.Close() }

func (r *Reader[K, V]) decode(raw *kgo.Record) (rec topology.Record[K, V], err error) {
	rec.Meta = topology.Meta{
		Time: raw.Timestamp, Topic: raw.Topic, Partition: record.Partition(raw.Partition), Offset: record.Offset(raw.Offset),
	}
	for _, h := range raw.Headers {
		rec.Headers = append(rec.Headers, record.Header(h))
	}
	if rec.Key, rec.NullKey, err = decode(r.topic.Key, serde.Info{Topic: raw.Topic, IsKey: true}, raw.Key); err != nil {
		return rec, err
	}
	rec.Value, rec.NullValue, err = decode(r.topic.Value, serde.Info{Topic: raw.Topic}, raw.Value)
	return rec, err
}

func encode[T any](s serde.Serde[T], info serde.Info, v T, null bool) ([]byte, error) {
	s, err := orBuiltIn(s)
	if err != nil || null {
		return nil, err
	}
	return serde.Encode(s, nil, info, v)
}

func decode[T any](s serde.Serde[T], info serde.Info, b []byte) (v T, null bool, err error) {
	if s, err = orBuiltIn(s); err != nil {
		return v, false, err
	}
	return serde.Decode(s, b, info)
}

func orBuiltIn[T any](s serde.Serde[T]) (serde.Serde[T], error) {
	if s != nil {
		return s, nil
	}
	if s, ok := serde.ForOrJSON[T](); ok {
		return s, nil
	}
	var none T
	return nil, fmt.Errorf("the topic names no serde for a %T", none)
}
