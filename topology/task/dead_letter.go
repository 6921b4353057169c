package task

import (
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// The sizes to which a dead letter is truncated: the first, and the last that is tried.
const (
	firstDeadLetterBytes = 512 << 10
	minDeadLetterBytes   = 64
)

// deadLetter returns the raw record, with headers that describe its failure.
func deadLetter(e *plan.RecordError) *record.Record {
	dead := *e.Record
	dead.Headers = append(append(make([]record.Header, 0, len(e.Record.Headers)+8), e.Record.Headers...),
		record.Header{Key: plan.HeaderError, Value: []byte(e.Err.Error())},
		record.Header{Key: plan.HeaderStage, Value: []byte(e.Stage.String())},
		record.Header{Key: plan.HeaderNode, Value: []byte(e.Node.Name)},
		record.Header{Key: plan.HeaderPlace, Value: []byte(e.Node.Place())},
		record.Header{Key: plan.HeaderTask, Value: []byte(e.Task)},
	)
	if e.Topic != "" {
		dead.Headers = append(dead.Headers,
			record.Header{Key: plan.HeaderTopic, Value: []byte(e.Topic)},
			record.Header{Key: plan.HeaderPartition, Value: strconv.AppendInt(nil, int64(e.Partition), 10)},
			record.Header{Key: plan.HeaderOffset, Value: strconv.AppendInt(nil, int64(e.Offset), 10)},
		)
	}
	return &dead
}

// acceptable adjusts a dead letter that was rejected for its timestamp or size, and notes that in a header. The input topic still
// has the original. It returns nil if nothing is left to try.
func acceptable(dead *record.Record, why error, now time.Time) *record.Record {
	again := *dead
	again.Headers = slices.Clone(dead.Headers)
	note := func(key string, n int64) (first bool) {
		if first = !slices.ContainsFunc(again.Headers, func(h record.Header) bool { return h.Key == key }); first {
			again.Headers = append(again.Headers, record.Header{Key: key, Value: strconv.AppendInt(nil, n, 10)})
		}
		return first
	}
	switch code := fault.CodeOf(why); {
	case code == fault.InvalidTimestamp && dead.TimestampMs != now.UnixMilli():
		if !note(plan.HeaderTimestamp, dead.TimestampMs) && time.UnixMilli(dead.TimestampMs).Sub(now).Abs() < time.Minute {
			return nil
		}
		again.TimestampMs = now.UnixMilli()
	case code == fault.RecordTooLarge, code == fault.RecordListTooLarge:
		note(plan.HeaderSize, int64(len(dead.Key)+len(dead.Value)))
		if !truncate(&again) {
			return nil
		}
	default:
		return nil
	}
	return &again
}

// truncate halves the longest parts of a record, and reports whether any was long enough.
func truncate(r *record.Record) bool {
	parts := []*[]byte{&r.Key, &r.Value}
	for i := range r.Headers {
		parts = append(parts, &r.Headers[i].Value)
	}
	longest := len(*slices.MaxFunc(parts, func(a, b *[]byte) int { return len(*a) - len(*b) }))
	most := min(longest/2, firstDeadLetterBytes)
	for _, part := range parts {
		*part = (*part)[:min(len(*part), most)]
	}
	return most >= minDeadLetterBytes
}
