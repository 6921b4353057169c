package metasync

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
)

func rejectedByConfig(settings map[string]string) map[string]string {
	reasons := map[string]string{}
	for key, value := range settings {
		if _, err := config.Parse(map[string]*string{key: &value}); err != nil {
			reasons[key] = err.Error()
		}
	}
	return reasons
}

// Goal: a copy gets the effective settings, and only what matters is named. Method: a table; "!" marks what is set on the topic there.
// Each result is applied, and must then leave nothing to change.
func TestSettingChanges(t *testing.T) {
	const never = "9223372036854775807"
	for _, c := range []struct{ name, there, here, changes, named string }{
		{"a default there is set here", "retention.ms=604800000", "", "retention.ms=604800000", ""},
		{"a change follows", "!retention.ms=1000", "retention.ms=5", "retention.ms=1000", ""},
		{"other spellings are equal", "cleanup.policy=delete,compact min.cleanable.dirty.ratio=1.0",
			"cleanup.policy=compact,delete min.cleanable.dirty.ratio=1", "", ""},
		{"each cluster has its own", "!min.insync.replicas=2 !remote.storage.enable=true !segment.ms=5 !confluent.tier.enable=true",
			"local.retention.bytes=7 min.insync.replicas=3", "", ""},
		{"an unknown default", "confluent.foo=1 message.format.version=3.0-IV1", "", "", ""},
		{"an unknown setting of the topic", "!confluent.foo=1", "", "", "confluent.foo does not exist"},
		{"a rejected value", "max.message.bytes=10 retention.ms=5", "", "retention.ms=5", "max.message.bytes is not copied"},
		{"a feature that is off", "confluent.key.schema.validation=false compression.type=producer", "", "", ""},
		{"a feature turned on", "confluent.value.schema.validation=true", "", "confluent.value.schema.validation=true", ""},
		{"a feature turned off", "confluent.value.schema.validation=false", "confluent.value.schema.validation=true",
			"confluent.value.schema.validation", ""},
		{"a strategy", "confluent.key.subject.name.strategy=" + string(config.RecordNameStrategy), "",
			"confluent.key.subject.name.strategy=" + string(config.RecordNameStrategy), ""},
		{"a strategy of the user", "!confluent.key.subject.name.strategy=my.Own", "", "", "strategy is not copied"},
		{"no cleanup", "cleanup.policy= retention.ms=5", "", "cleanup.policy=delete retention.bytes=-1 retention.ms=-1", ""},
		{"any negative size", "retention.bytes=-7", "", "retention.bytes=-1", ""},
		{"one limit for timestamps", "!message.timestamp.difference.max.ms=9 message.timestamp.after.max.ms=4 " +
			"message.timestamp.before.max.ms=" + never, "", "message.timestamp.after.max.ms=4 message.timestamp.before.max.ms=9", ""},
		{"a stream", "!stream.config={}", "", "", "JetStream"},
	} {
		there, here := map[string]setting{}, pairs(strings.Fields(c.here)...)
		for key, value := range pairs(strings.Fields(c.there)...) {
			there[strings.TrimPrefix(key, "!")] = setting{value, key[0] == '!'}
		}
		changes, found := settingChanges(there, here, rejectedByConfig)
		var words []string
		for _, key := range slices.Sorted(maps.Keys(changes)) {
			if delete(here, key); changes[key] != nil {
				here[key] = *changes[key]
				key += "=" + *changes[key]
			}
			words = append(words, key)
		}
		if got := strings.Join(words, " "); got != c.changes {
			t.Errorf("%s: the changes are %q, not %q", c.name, got, c.changes)
		}
		if len(found) != min(len(c.named), 1) || len(found) == 1 && !strings.Contains(found[0].what, c.named) {
			t.Errorf("%s: it names %+v, not %q", c.name, found, c.named)
		}
		if again, _ := settingChanges(there, here, rejectedByConfig); len(again) > 0 {
			t.Errorf("%s: it never rests: %v", c.name, again)
		}
	}
}

// Goal: no topic key of this cluster is left out by oversight. Method: each must be followed, belong to each cluster, or be the stream.
func TestEveryKeyIsDecided(t *testing.T) {
	for _, key := range config.Keys() {
		_, optional := neutral[key]
		followed := optional || slices.Contains(pinned, key)
		if followed == belongsToEachCluster(key) && key != config.KeyStream || followed && config.IsLocal(key) {
			t.Errorf("settings.go must say whether a mirror copies %s", key)
		}
	}
}
