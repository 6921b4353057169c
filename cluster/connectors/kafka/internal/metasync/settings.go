package metasync

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
)

// A topic's copy gets the effective settings of the original, because the two clusters have other defaults: Kafka keeps records for a
// week, and this cluster for ever.
//
//	the key                                  example                  here
//	decides what is accepted and kept        retention.ms             set, also if it is a default there
//	turns a feature on                       …schema.validation       set while it differs from the neutral value
//	belongs to each cluster                  min.insync.replicas      never touched
//	is unknown, and set on the topic         confluent.foo            named
//	is unknown, and a default there          confluent.bar            ignored

// setting is the effective value of a key in the other cluster.
type setting struct {
	value   string
	onTopic bool // it is no default
}

// pinned lists the keys that are always set. The default of this cluster may differ, and may change.
var pinned = []string{
	config.KeyCleanupPolicy, config.KeyRetentionMs, config.KeyRetentionBytes, config.KeyMaxMessageBytes,
	config.KeyTimestampType, config.KeyTimestampBefore, config.KeyTimestampAfter,
	config.KeyMinCompactionLag, config.KeyMaxCompactionLag, config.KeyDeleteRetentionMs, config.KeyMinDirtyRatio,
}

// neutral has the keys without a cluster-wide default, each with the value that stands for "not set".
var neutral = map[string]string{
	config.KeyCompressionType: "producer",
	config.KeyKeepPerKey:      "1",
	config.KeyDeadLetters:     "false",
	config.KeyKeyValidation:   "false",
	config.KeyValueValidation: "false",
	config.KeyKeyStrategy:     string(config.TopicNameStrategy),
	config.KeyValueStrategy:   string(config.TopicNameStrategy),
}

// ownPrefixes begin the keys for replication, files, throttles and tiering, in Apache Kafka, Confluent Server and Redpanda.
var ownPrefixes = []string{
	"min.insync.", "unclean.", "flush.", "segment.", "index.", "preallocate", "file.delete.", "leader.replication.", "follower.replication.",
	"remote.", "local.retention.", "compression.gzip.", "compression.lz4.", "compression.zstd.", keyFormatVersion, "message.downconversion.",
	"confluent.tier.", "confluent.placement.", "confluent.segment.", "confluent.prefer.tier.",
	"redpanda.remote.", "redpanda.leaders.", "retention.local.", "initial.retention.local.", "write.caching",
}

// Keys of Kafka before 4.0.
const (
	keyFormatVersion       = "message.format.version"
	keyTimestampDifference = "message.timestamp.difference.max.ms"
)

var unbounded = strconv.FormatInt(config.Unbounded, 10)

// effective returns the values of the keys that a copy follows.
func effective(there map[string]setting) map[string]string {
	values := map[string]string{}
	for key, s := range there {
		if _, optional := neutral[key]; optional || slices.Contains(pinned, key) {
			values[key] = s.value
		}
	}
	if difference, ok := there[keyTimestampDifference]; ok { // KIP-937: it applies in each direction that has no limit of its own
		for _, key := range []string{config.KeyTimestampBefore, config.KeyTimestampAfter} {
			if values[key] == "" || values[key] == unbounded {
				values[key] = difference.value
			}
		}
	}
	if policy, ok := values[config.KeyCleanupPolicy]; ok && policy == "" { // KIP-1161: nothing is ever removed
		values[config.KeyCleanupPolicy], values[config.KeyRetentionMs], values[config.KeyRetentionBytes] = "delete", "-1", "-1"
	}
	if strings.HasPrefix(values[config.KeyRetentionBytes], "-") { // Kafka takes any negative number for no limit
		values[config.KeyRetentionBytes] = "-1"
	}
	return values
}

// settingChanges returns what makes the settings of a copy follow the original; nil removes a key. rejected is mirror.Logs.Rejected.
func settingChanges(there map[string]setting, here map[string]string, rejected func(map[string]string) map[string]string) (
	changes map[string]*string, found []issue) {
	changes, values, differing := map[string]*string{}, effective(there), map[string]string{}
	for key, value := range values {
		current, isSet := here[key]
		switch unset, optional := neutral[key]; {
		case isSet && (current == value || current == spelled(key, value)):
		case !optional || value != unset:
			differing[key] = value
		case isSet:
			changes[key] = nil
		}
	}
	var reasons map[string]string
	if len(differing) > 0 {
		reasons = rejected(differing)
	}
	for _, key := range slices.Sorted(maps.Keys(differing)) {
		if reason, isRejected := reasons[key]; isRejected {
			found = append(found, issue{
				kind: kindTopic, what: fmt.Sprintf("the setting %s is not copied (%s)", key, reason),
				remedy: "give it a value in the other cluster that this one takes",
			})
			continue
		}
		changes[key] = new(spelled(key, differing[key]))
	}
	return changes, append(found, unknownSettings(there, here)...)
}

// spelled returns a value as this cluster stores it: "delete,compact" as "compact,delete", and "1.0" as "1".
func spelled(key, value string) string {
	if parsed, err := config.Parse(map[string]*string{key: &value}); err == nil {
		return parsed.Overrides[key]
	}
	return value
}

func unknownSettings(there map[string]setting, here map[string]string) (found []issue) {
	for key, s := range there {
		_, optional := neutral[key]
		followed := optional || slices.Contains(pinned, key) || key == keyTimestampDifference
		switch {
		case !s.onTopic || followed || belongsToEachCluster(key) || here[key] == s.value:
		case key == config.KeyStream:
			found = append(found, issue{
				kind: kindTopic, what: "its JetStream stream is not copied, only its records, including messages that were removed one by one",
				remedy: "after the promotion, set " + config.KeyStream + " here and create its consumers again",
			})
		default:
			found = append(found, issue{
				kind: kindTopic, what: fmt.Sprintf("the setting %s does not exist here, and is not copied", shown(key)),
				remedy: "if your clients do not depend on it, remove it in the other cluster",
			})
		}
	}
	slices.SortFunc(found, func(a, b issue) int { return strings.Compare(a.what, b.what) })
	return found
}

func belongsToEachCluster(key string) bool {
	return slices.ContainsFunc(ownPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}
