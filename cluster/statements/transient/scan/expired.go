package scan

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// MayLackTombstones reports whether a reader that has come to these offsets of a compacted topic may miss a deletion: tombstones have
// expired, and records are gone between its offset and the first one that is younger than delete.retention.ms. It blocks.
func MayLackTombstones(ctx context.Context, port Port, who broker.Who, t broker.Topic, next map[record.Partition]record.Offset,
	now time.Time,
) (bool, error) {
	s := &Scanner{Port: port, Who: who, Topics: map[string]broker.Topic{t.Name: t}, Owner: noOwner{}}
	if err := s.Locate(ctx, t.Name); err != nil {
		return false, err
	}
	young, err := s.offsets(ctx, t.Name, max(now.UnixMilli()-t.Config.DeleteRetentionMs, 0))
	if err != nil {
		return false, err
	}
	for p, c := range s.cursors(t.Name, fetchBytes) {
		if r := s.located[t.Name].ends[p].Removals; next[c.number] <= 0 || r.Known && r.Tombstones == 0 {
			continue
		}
		if c.from = max(c.from, next[c.number]); young[p].Offset >= 0 {
			c.end = min(c.end, young[p].Offset)
		}
		for more := true; more && !c.gap; {
			more = c.next(ctx)
		}
		if c.close(); c.gap || c.err != nil {
			return c.gap, c.err
		}
	}
	return false, nil
}
