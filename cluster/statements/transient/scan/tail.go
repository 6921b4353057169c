package scan

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Tail reads the last records of a topic, with the memory for one partition at a time. It includes those of open and aborted
// transactions, so that a topic does not seem empty during a long one.
type Tail struct {
	Port    Port
	Who     broker.Who
	Memory  *querymemory.Lease
	Offsets record.Offset // how many of each partition
	Oldest  bool          // it reads the first records instead, as many as Offsets
	Timeout time.Duration // how long a partition may be unavailable
}

// Read passes each record to visit, during which it is valid. It blocks.
func (t Tail) Read(ctx context.Context, topic broker.Topic, visit func(record.Record) error) error {
	return t.read(ctx, topic, func(c *cursor) error { return visit(c.Record) })
}

// Misfits returns the partitioners that do not explain those records. It blocks.
func (t Tail) Misfits(ctx context.Context, topic broker.Topic) (m source.Misfits, _ error) {
	err := t.read(ctx, topic, func(c *cursor) error {
		m = m.With(c.Key, int32(c.number), len(topic.Partitions))
		return nil
	})
	return m, err
}

func (t Tail) read(ctx context.Context, topic broker.Topic, visit func(*cursor) error) error {
	s := &Scanner{
		Port: t.Port, Who: t.Who, Topics: map[string]broker.Topic{topic.Name: topic}, Owner: noOwner{}, Memory: t.Memory,
		timeout: t.Timeout, uncommitted: true,
	}
	if err := s.Locate(ctx, topic.Name); err != nil {
		return err
	}
	cursors := s.cursors(topic.Name, fetchBytes)
	defer closeAll(cursors)
	for _, c := range cursors {
		if !t.Oldest {
			c.from = max(c.from, c.end-t.Offsets)
		}
		for n := t.Offsets; n > 0 && c.next(ctx); n-- {
			if err := visit(c); err != nil {
				return err
			}
		}
		if c.close(); c.err != nil {
			return c.err
		}
	}
	return nil
}

// noOwner ignores all reports: a sample need not be complete.
type noOwner struct{}

func (noOwner) Check() error                                                     { return nil }
func (noOwner) HasNullKeys(source.Source) bool                                   { return false }
func (noOwner) Unreadable(string, record.Partition, record.Offset, int64, error) {}
func (noOwner) Missed(string, record.Partition, record.Offset, record.Offset)    {}
func (noOwner) Warn(string)                                                      {}
