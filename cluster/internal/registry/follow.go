package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

// fold is the state that the topic's rows produce, up to an offset.
type fold struct {
	*schema.Registry
	position
	current time.Time // when it was last up to date, or was created

	bytesAtMost int64 // an upper bound of its versions, so that checkRoom seldom has to count them
}

type position struct {
	topic   record.TopicID // zero: the topic does not exist
	next    record.Offset
	foreign bool // the newest record is from another registry
}

// staleAfter is the age at which a lagging fold is rebuilt: compaction removes a tombstone after a day, and it may have missed
// one.
const staleAfter = time.Hour

// follow applies all committed rows. Callers that wait meanwhile share the next round.
func (r *Registry) follow(ctx context.Context) error {
	before := r.begun.Load()
	return r.following.do(ctx, func() error {
		if r.finished > before {
			return nil
		}
		round, now := r.begun.Add(1), r.o.Now()
		topic, end, err := r.end(ctx)
		if err != nil {
			return err
		}
		if f := r.filling; f.topic != topic || f.next < end && now.Sub(f.current) > staleAfter {
			r.filling = &fold{Registry: schema.New(r.o.Languages), position: position{topic: topic}, current: now}
		}
		if err := r.fill(ctx, r.filling, end); err != nil {
			return fmt.Errorf("read the topic %s: %w", Topic, err)
		}
		return r.looking.do(ctx, func() error {
			r.shown, r.filling.current, r.finished = r.filling, now, round
			return nil
		})
	})
}

// end requests the log's end offset. topic is zero if the topic does not exist.
func (r *Registry) end(ctx context.Context) (topic record.TopicID, end record.Offset, err error) {
	t, err := r.o.Client.Topic(ctx, Topic)
	if errors.Is(err, fault.UnknownTopicOrPartition) { // another node may have just created it
		if err := r.o.CatchUp(ctx); err != nil {
			return topic, 0, err
		}
		t, err = r.o.Client.Topic(ctx, Topic)
	}
	switch {
	case errors.Is(err, fault.UnknownTopicOrPartition):
		return topic, 0, nil
	case err != nil:
		return topic, 0, err
	case len(t.Partitions) != 1:
		return topic, 0, schema.Refuse(schema.LogFailed, "the topic %s has %d partitions, so its rows have no order; "+
			"delete it, and the registry makes its own", Topic, len(t.Partitions))
	}
	if r.o.Shared {
		if err := r.o.Confirm(ctx); err != nil {
			return topic, 0, err
		}
	}
	end, err = r.committed(ctx)
	return t.ID, end, err
}

func (r *Registry) committed(ctx context.Context) (record.Offset, error) {
	a, err := r.o.Client.Offsets(ctx, client.OffsetQuery{Topic: Topic, TimestampMs: client.TimestampLatest, ReadCommitted: true})
	if err != nil {
		return 0, err
	}
	return a[0].Offset, a[0].Err
}

func (r *Registry) fill(ctx context.Context, f *fold, end record.Offset) error {
	return r.scan(ctx, f.next, end, func(records []client.Record, next record.Offset) error {
		return r.looking.do(ctx, func() error {
			var skipped []error
			for _, rec := range records {
				if err := f.Apply(schema.Row{Key: rec.Key, Value: rec.Value}); err != nil {
					skipped = append(skipped, fmt.Errorf("at offset %d: %w", rec.Offset, err))
				}
				f.foreign = writeOf(rec) == ""
				f.bytesAtMost += int64(len(rec.Value))
			}
			f.next = next
			if skipped != nil {
				r.o.Logger.Warn("rows of the registry cannot be read, and are left out", "topic", Topic, "rows", len(skipped), "err", skipped[0])
			}
			return nil
		})
	})
}

// scan passes whole batches to take until it has passed end.
func (r *Registry) scan(ctx context.Context, from, end record.Offset, take func(records []client.Record, next record.Offset) error) error {
	if from >= end {
		return nil
	}
	k := r.o.Client.Consumer(client.ReadCommitted, client.OnOutOfRange(client.FromEarliest()))
	defer k.Close()
	if err := k.Assign(ctx, Topic, client.FromOffset(from), 0); err != nil {
		return err
	}
	for next := from; next < end; {
		records, err := k.Poll(ctx)
		if err != nil {
			return err
		}
		next = k.Positions()[0].Offset
		if err := take(records, next); err != nil {
			return err
		}
	}
	return nil
}
