package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/state"
)

const tieredOn = "remote.storage.enable=true "

func pairsOf(text string) map[string]string {
	settings := map[string]string{}
	for _, pair := range strings.Fields(text) {
		key, value, _ := strings.Cut(pair, "=")
		settings[key] = value
	}
	return settings
}

// Goal: the rules of KIP-405 and KIP-950 hold for tiered topics, and for no others. Method: a table of stored settings and changes.
func TestTieringRules(t *testing.T) {
	const released = "retention.ms=10 local.retention.ms=20 remote.log.copy.disable=true" // 0.2.0 stored this unchecked
	for _, c := range []struct{ stored, change, refused string }{
		{"", tieredOn + "local.retention.ms=-1", ""},
		{"", tieredOn + "retention.ms=10 local.retention.ms=10", ""},
		{"", tieredOn + "retention.ms=10 local.retention.ms=-1", "keeps more than retention.ms=10"},
		{tieredOn + "local.retention.bytes=20", "retention.bytes=10", "keeps more than retention.bytes=10"},
		{released, "retention.ms=5 cleanup.policy=compact", ""},
		{released, tieredOn, "keeps more"},
		{"cleanup.policy=compact,delete", tieredOn, "compacted"},
		{tieredOn, "cleanup.policy=compact", "compacted"},
		{tieredOn + "local.retention.ms=5", "remote.log.copy.disable=true", "set local.retention.ms=-2"},
		{tieredOn + "local.retention.ms=5", "remote.log.copy.disable=true local.retention.ms=-2", ""},
		{tieredOn, "remote.storage.enable=false", "also set remote.log.delete.on.disable=true"},
		{tieredOn, "remote.storage.enable=false remote.log.delete.on.disable=true", ""},
	} {
		var ops []Op
		for key, value := range pairsOf(c.change) {
			ops = append(ops, Op{Key: key, Value: &value})
		}
		before := Stored(pairsOf(c.stored))
		change, err := Plan(before, ops, false)
		if err == nil {
			err = CheckTieringChange(before, Stored(change.Apply(before.Overrides)))
		}
		if (err == nil) != (c.refused == "") || !strings.Contains(fmt.Sprint(err), c.refused) {
			t.Errorf("%s, then %s: %v", c.stored, c.change, err)
		}
	}
}

// Goal: segment limits and the retention class follow from the settings. Method: a table.
func TestTieringLimits(t *testing.T) {
	for _, c := range []struct {
		settings  string
		bytes, ms int64
		class     state.Class
	}{
		{"", 64 << 20, 3_600_000, state.ClassLong},
		{"segment.bytes=14 local.retention.ms=0", 1024, 5000, state.ClassShort},
		{"segment.ms=100 local.retention.ms=60000", 64 << 20, 100, state.ClassShort},
		{"segment.ms=604800000 local.retention.ms=86400000", 64 << 20, 86_400_000, state.ClassLong},
	} {
		topic := Stored(pairsOf(tieredOn + c.settings))
		if got := topic.Tiering; got.SegmentBytes != c.bytes || got.SegmentMs != c.ms || topic.Class() != c.class {
			t.Errorf("%s: %+v in class %s", c.settings, got, topic.Class())
		}
		if local := Stored(pairsOf(c.settings)); local.Tiering != nil || local.Class() != state.ClassLong {
			t.Errorf("%s has an effect without tiering", c.settings)
		}
	}
}
