package api

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/record"
)

// extent is the offset range of a partition, [start, end), or why it is unknown.
type extent struct {
	start, end record.Offset
	err        error
}

// lookUp requests one offset of each partition, and retries for a while if a partition has no leader yet.
func (c call) lookUp(wanted []broker.PartitionName, timestampMs int64, committed bool) ([]broker.OffsetAnswer, error) {
	responses, deadline := make([]broker.OffsetAnswer, len(wanted)), c.Now().Add(lookupTimeout)
	for try := 0; ; try++ {
		var ask []broker.OffsetQuery
		var open []int
		for i, w := range wanted {
			if try == 0 || retriable(responses[i].Err) && c.has(w) {
				open, ask = append(open, i), append(ask, broker.OffsetQuery{
					Topic: w.Topic, Partition: w.Partition, Epoch: record.NoEpoch, TimestampMs: timestampMs, ReadCommitted: committed,
				})
			}
		}
		if len(open) == 0 || try > 0 && !c.Now().Before(deadline) {
			return responses, nil
		}
		if try > 0 {
			if err := retryBackoff.Wait(c.Context(), try); err != nil {
				return nil, err
			}
		}
		some, err := broker.Await(c.Context(), func(done func([]broker.OffsetAnswer)) { c.Port.ListOffsets(c.Who, ask, deadline, done) })
		if err != nil {
			return nil, err
		}
		for n, i := range open {
			responses[i] = some[n]
		}
	}
}

func (c call) has(p broker.PartitionName) bool {
	t, err := c.topic(p.Topic)
	return err == nil && int(p.Partition) < len(t.Partitions)
}

// extents returns the offset ranges. With committed they end at the last stable offset.
func (c call) extents(wanted []broker.PartitionName, committed bool) ([]extent, error) {
	starts, err := c.lookUp(wanted, broker.TimestampEarliest, committed)
	if err != nil {
		return nil, err
	}
	all := make([]extent, len(wanted))
	var answering []broker.PartitionName
	for i, a := range starts {
		all[i] = extent{a.Offset, -1, a.Err}
		if a.Err == nil {
			answering = append(answering, wanted[i])
		}
	}
	ends, err := c.lookUp(answering, broker.TimestampLatest, committed)
	for i := 0; err == nil && i < len(all); i++ {
		if all[i].err == nil {
			all[i].end, all[i].err, ends = ends[0].Offset, ends[0].Err, ends[1:]
		}
	}
	return all, err
}

// knownExtents is extents, but fails if any range is unknown.
func (c call) knownExtents(wanted []broker.PartitionName, committed bool) ([]extent, error) {
	all, err := c.extents(wanted, committed)
	if i := slices.IndexFunc(all, func(e extent) bool { return e.err != nil }); err == nil && i >= 0 {
		err = all[i].err
	}
	return all, err
}

// position parses a keyword, an offset, a negative count or a time.
func (c call) position(text string) (seek.Position, bool) {
	now := c.Now().UTC()
	if p, ok := seek.Parse(text, now); ok {
		return p, p.Kind != seek.Range
	}
	return seek.Parse("@"+strings.ReplaceAll(text, " ", "+"), now) // the + of a time zone that was not percent-encoded
}

// offsetsAt resolves p to an offset in each partition.
func (c call) offsetsAt(p seek.Position, wanted []broker.PartitionName, held []extent) ([]record.Offset, error) {
	offsets, err := c.offsetsAtTime(p, wanted, held)
	for i := range offsets {
		offsets[i] = p.In(held[i].start, held[i].end, offsets[i])
	}
	return offsets, err
}

// offsetsAtTime returns the first offset at or after p in each partition, if p is a time and there is one, and otherwise the end.
func (c call) offsetsAtTime(p seek.Position, wanted []broker.PartitionName, held []extent) ([]record.Offset, error) {
	var young []broker.OffsetAnswer
	if p.Kind == seek.Time {
		var err error
		if young, err = c.lookUp(wanted, max(p.N, 0), false); err != nil {
			return nil, err
		}
	}
	offsets := make([]record.Offset, len(wanted))
	for i, e := range held {
		offsets[i] = e.end
		if young != nil && young[i].Err != nil {
			return nil, young[i].Err
		} else if young != nil && young[i].Offset >= 0 {
			offsets[i] = min(young[i].Offset, e.end)
		}
	}
	return offsets, nil
}

// offsetsOf parses a parameter that is a seek.Position or a cursor. A partition that a cursor leaves out is at its start.
func (c call) offsetsOf(name, text string, wanted []broker.PartitionName, held []extent) ([]record.Offset, error) {
	if named, ok := parseCursor(text); ok {
		offsets := make([]record.Offset, len(wanted))
		for i, w := range wanted {
			offsets[i] = min(max(named[w.Partition], held[i].start), held[i].end)
		}
		return offsets, nil
	}
	p, ok := c.position(text)
	if !ok {
		return nil, invalid("%s=%.60q is not an offset, a time or a cursor", name, text).
			WithHint("earliest, latest, an offset, -10 (the last ten), -1h, 2026-01-31T12:00:00Z, or a cursor like 0:12,1:40")
	}
	return c.offsetsAt(p, wanted, held)
}

func parseCursor(text string) (map[record.Partition]record.Offset, bool) {
	named := map[record.Partition]record.Offset{}
	for part := range strings.SplitSeq(text, ",") {
		before, prefixEnd, _ := strings.Cut(part, ":")
		p, err1 := strconv.ParseUint(before, 10, 31)
		at, err2 := strconv.ParseUint(prefixEnd, 10, 63)
		if err1 != nil || err2 != nil {
			return nil, false
		}
		named[record.Partition(p)] = record.Offset(at)
	}
	return named, true
}

// chosen parses a list of partitions such as 0,2,10-19. An empty list means all.
func chosen(t broker.Topic, text string) ([]broker.PartitionName, error) {
	all := partitionsOf(t)
	if text == "" {
		return all, nil
	}
	wanted := make([]bool, len(all))
	for part := range strings.SplitSeq(text, ",") {
		before, prefixEnd, isRange := strings.Cut(part, "-")
		if !isRange {
			prefixEnd = before
		}
		first, err1 := strconv.ParseUint(before, 10, 31)
		last, err2 := strconv.ParseUint(prefixEnd, 10, 31)
		if err1 != nil || err2 != nil || last < first {
			return nil, invalid("partition=%.60q names no partitions", text).WithHint("partition=0, or partition=0,2,10-19")
		}
		if int(last) >= len(all) {
			return nil, noPartition(t, int(last))
		}
		for n := first; n <= last; n++ {
			wanted[n] = true
		}
	}
	return slices.DeleteFunc(all, func(p broker.PartitionName) bool { return !wanted[p.Partition] }), nil
}
