package source

import "testing"

// Goal: growth decides or confirms the order of a moved key, and anything else is a guess. Method: a key that moves from partition 2
// to 0, where the second record is.
func TestOrderOfMovedKey(t *testing.T) {
	java, grown := KeyHashes{8, 1, 1}, Placement{Partitions: 4, GrownFrom: []int32{3}}
	learned := grown
	learned.Keys.Add(&learned, java, 0, 0)
	for name, c := range map[string]struct {
		key            KeyHashes
		topic          Placement
		second         Version
		later, trusted bool
	}{
		"later":           {java, grown, Version{TimeMs: 6}, true, true},
		"equal":           {java, grown, Version{TimeMs: 5}, true, false},
		"not learned":     {KeyHashes{8, 6, 1}, grown, Version{TimeMs: 6}, true, false},
		"learned":         {KeyHashes{8, 6, 1}, learned, Version{TimeMs: 6}, true, true},
		"earlier":         {java, grown, Version{TimeMs: 4}, false, false},
		"librdkafka":      {KeyHashes{1, 8, 1}, grown, Version{TimeMs: 6}, true, true},
		"own partitioner": {KeyHashes{1, 1, 1}, grown, Version{TimeMs: 6}, true, false},
		"append time":     {KeyHashes{1, 1, 1}, Placement{Partitions: 4, AppendTime: true}, Version{TimeMs: 6, AppendTime: true}, true, true},
		"set afterwards":  {KeyHashes{1, 1, 1}, Placement{Partitions: 4, AppendTime: true}, Version{TimeMs: 6}, true, false},
		"a query":         {java, Placement{Partitions: 4, GrownFrom: []int32{3}, OneWriter: true}, Version{TimeMs: 4}, true, true},
		"returned":        {java, Placement{Partitions: 4, GrownFrom: []int32{2, 3}}, Version{TimeMs: 6}, true, false},
		"stale metadata":  {java, Placement{Partitions: 3}, Version{TimeMs: 4}, false, false},
		"not recorded":    {java, Placement{Partitions: 4}, Version{TimeMs: 6}, true, false},
		"against the log": {java, grown, Version{TimeMs: 6, log: [3]uint64{0, 1}}, true, false},
		"two connectors":  {java, grown, Version{TimeMs: 4, history: 1, log: [3]uint64{1}}, false, false},
	} {
		first := Version{Partition: 2, TimeMs: 5, log: [3]uint64{0, 2}}
		if later, trusted := c.topic.Later(c.key, c.second, first); later != c.later || trusted != c.trusted {
			t.Errorf("%s: later %t, trusted %t", name, later, trusted)
		}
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
