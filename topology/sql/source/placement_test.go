package source

import (
	"testing"

	records "github.com/millstream-io/millstream/proto/record"
)

// Goal: an order is known only from the rules of placement.go. Method: a key with the hash 8 moves from offset 10 of partition 2 to
// offset 10 of partition 0, or to another.
func TestOrderOfMovedKey(t *testing.T) {
	endedAt := func(before, after []records.Offset) Placement {
		return Placement{Partitions: 4, Ends: []Ends{{before, after}}}
	}
	between, busy := []records.Offset{10, 0, 11}, []records.Offset{9, 0, 11}
	for name, c := range map[string]struct {
		topic        Placement
		second       Version
		later, known bool
	}{
		"ends between":      {endedAt(between, between), Version{TimeMs: 4}, true, true},
		"the other way":     {endedAt([]records.Offset{11, 0, 10}, []records.Offset{11, 0, 10}), Version{TimeMs: 6}, false, true},
		"added partition":   {endedAt(between, between), Version{Partition: 3, TimeMs: 4}, true, true},
		"while ends taken":  {endedAt(busy, []records.Offset{11, 0, 11}), Version{TimeMs: 4}, false, false},
		"old count":         {endedAt([]records.Offset{10, 0, 10}, []records.Offset{10, 0, 10}), Version{TimeMs: 6}, true, false},
		"no ends":           {Placement{Partitions: 4, GrownFrom: []int32{3}}, Version{TimeMs: 6}, true, false},
		"append time":       {Placement{Partitions: 4, AppendTime: true}, Version{TimeMs: 6, AppendTime: true}, true, true},
		"set afterwards":    {Placement{Partitions: 4, AppendTime: true}, Version{TimeMs: 6}, true, false},
		"a query":           {Placement{Partitions: 4, GrownFrom: []int32{3}, OneWriter: true}, Version{TimeMs: 4}, true, true},
		"a query, returned": {Placement{Partitions: 4, GrownFrom: []int32{2, 3}, OneWriter: true}, Version{TimeMs: 6}, true, false},
		"with the log":      {Placement{Partitions: 4}, Version{TimeMs: 6, log: [3]uint64{0, 3}}, true, true},
		"against the log":   {Placement{Partitions: 4}, Version{TimeMs: 6, log: [3]uint64{0, 1}}, true, false},
		"two connectors":    {Placement{Partitions: 4}, Version{TimeMs: 4, history: 1, log: [3]uint64{1}}, false, false},
	} {
		first := Version{Partition: 2, Offset: 10, TimeMs: 5, log: [3]uint64{0, 2}}
		c.second.Offset = 10
		if later, known := c.topic.Later(8, c.second, first); later != c.later || known != c.known {
			t.Errorf("%s: later %t, known %t", name, later, known)
		}
	}
}

// Goal: the bits of Misfits keep their partitioners. Method: the partitions of the key "a" among 1,000, from their published hashes.
func TestStoredMisfits(t *testing.T) {
	java := int32(records.PartitionFor([]byte("a"), 1000))
	for partition, want := range map[int32]Misfits{java: 0b110, 0xe8b7be43 % 1000: 0b101, (1<<32 - 0xe40c292c) % 1000: 0b011, 0: 0b111} {
		if got := Misfits(0).With([]byte("a"), partition, 1000); got != want || got.All() != (partition == 0) {
			t.Errorf("partition %d: %b", partition, got)
		}
	}
	if m := Misfits(128); !m.Accepted() || m.All() {
		t.Error("128 is not an accepted partitioner")
	}
}

// Goal: AppendTime keeps its stored bit. Method: fixed bytes, both ways.
func TestStoredAppendTime(t *testing.T) {
	const stored = "\x81\x80\x80\x80\x10\x02\x03\x00\x00\x00\x00"
	want := Version{Partition: 1, Offset: 2, TimeMs: 3, AppendTime: true}
	if got, _ := ParseVersion([]byte(stored)); got != want || string(want.Append(nil)) != stored {
		t.Errorf("%+v, %x", got, want.Append(nil))
	}
}
