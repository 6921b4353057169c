package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: an early start is remembered for a day, and forgotten after two or with its offset. Method: a clock, and each way to forget.
func TestEarlyStartsEnd(t *testing.T) {
	var e earlyStarts
	began, p, other := time.Unix(1e9, 0), record.TopicPartition{}, record.TopicPartition{Partition: 1}
	want := func(after time.Duration, group string, p record.TopicPartition, remembered bool) {
		t.Helper()
		if got := e.has(began.Add(after), group, p); got != remembered {
			t.Errorf("after %v, partition %d of group %s is remembered: %t", after, p.Partition, group, got)
		}
	}
	for _, group := range []string{"kept", "deleted", "trimmed"} {
		e.add(began, group, p)
	}
	e.add(began.Add(earlyStartTime-1), "trimmed", other)
	want(earlyStartTime, "kept", other, false)
	e.forgetGroup("deleted")
	e.forget("trimmed", p)
	want(earlyStartTime, "kept", p, true)
	want(earlyStartTime, "deleted", p, false)
	want(earlyStartTime, "trimmed", p, false)
	want(2*earlyStartTime-1, "trimmed", other, true)
	want(2*earlyStartTime, "kept", p, false)
}

// Goal: clients with random group IDs take bounded memory, and a repeated request takes none. Method: thrice the groups that fit.
func TestEarlyStartsAreBounded(t *testing.T) {
	const fit = earlyStartBytes/(earlyGroupBytes+earlyPartitionBytes) + 1
	var e earlyStarts
	now, p := time.Unix(1e9, 0), record.TopicPartition{}
	for n := range 3 * fit {
		e.add(now, fmt.Sprint(n), p)
		e.add(now, "polling", p)
	}
	if n := len(e.newer.groups) + len(e.older.groups); n > 2*fit || e.has(now, "0", p) || !e.has(now, fmt.Sprint(2*fit+fit/2), p) {
		t.Errorf("%d groups are remembered, or not the newest", n)
	}
}
