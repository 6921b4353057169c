package config

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/spelling"
)

// The names of the topic keys, spelled as in Kafka where it has them.
const (
	KeyMaxMessageBytes   = "max.message.bytes"
	KeyCompressionType   = "compression.type"
	KeyTimestampType     = "message.timestamp.type"
	KeyTimestampBefore   = "message.timestamp.before.max.ms"
	KeyTimestampAfter    = "message.timestamp.after.max.ms"
	KeyCleanupPolicy     = "cleanup.policy"
	KeyRetentionMs       = "retention.ms"
	KeyRetentionBytes    = "retention.bytes"
	KeyMinCompactionLag  = "min.compaction.lag.ms"
	KeyMaxCompactionLag  = "max.compaction.lag.ms"
	KeyDeleteRetentionMs = "delete.retention.ms"
	KeyMinDirtyRatio     = "min.cleanable.dirty.ratio"
	KeyKeepPerKey        = "compaction.keep.per.key"
	KeyMinInsync         = "min.insync.replicas"
	KeyUncleanElection   = "unclean.leader.election.enable"
	KeyFlushPolicy       = "flush.policy"
	KeyFlushMessages     = "flush.messages"
	KeyFlushMs           = "flush.ms"
	KeySegmentBytes      = "segment.bytes"
	KeySegmentMs         = "segment.ms"
	KeySegmentJitterMs   = "segment.jitter.ms"
	KeySegmentIndexBytes = "segment.index.bytes"
	KeyIndexInterval     = "index.interval.bytes"
	KeyFileDeleteDelay   = "file.delete.delay.ms"
	KeyPreallocate       = "preallocate"
	KeyGzipLevel         = "compression.gzip.level"
	KeyLz4Level          = "compression.lz4.level"
	KeyZstdLevel         = "compression.zstd.level"
	KeyRemoteStorage     = "remote.storage.enable"
	KeyRemoteCopyOff     = "remote.log.copy.disable"
	KeyRemoteDeleteOff   = "remote.log.delete.on.disable"
	KeyLocalRetentionMs  = "local.retention.ms"
	KeyLocalRetention    = "local.retention.bytes"
	KeyThrottledLeaders  = "leader.replication.throttled.replicas"
	KeyThrottledFollower = "follower.replication.throttled.replicas"
)

// The values of message.timestamp.type, of cleanup.policy and of flush.policy.
const (
	timestampCreateTime = "CreateTime"
	timestampAppendTime = "LogAppendTime"
	policyDelete        = "delete"
	policyCompact       = "compact"
	flushDurable        = "durable"
	flushInterval       = "interval"
)

// Bounds and default of max.message.bytes, in bytes of one batch as it is stored. The default is Kafka's: 1
// MiB and the 12 bytes that stand in front of what a batch's length field counts.
//
// The upper bound is what a member can afford: one write of a replica is up to 4 MiB of entries and one more, is
// held in memory until it is durable, and goes to the disk in one piece beside a copy of itself. A write that the
// store does not take would stop the replica, so this bound also holds for all batches of one append together. A topic
// may name more, as those do that are mirrored from Kafka: only a batch above the bound is refused.
const (
	DefaultMaxMessageBytes = 1<<20 + 12
	MinMaxMessageBytes     = 1 << 10
	MaxMaxMessageBytes     = 10 << 20
)

// KeepAll is the value of retention.ms and retention.bytes that keeps everything; both begin with it.
const KeepAll = -1

// Unbounded is the number of milliseconds that stands for no bound, as in Kafka.
const Unbounded = math.MaxInt64

// Defaults of the keys of timestamps and of compaction, as in Kafka, in milliseconds.
const (
	DefaultTimestampAfterMs  = 3_600_000
	DefaultDeleteRetentionMs = 86_400_000
	DefaultDirtyRatio        = 0.5
)

// MaxKeepPerKey is the most that compaction.keep.per.key may say.
const MaxKeepPerKey = 1024

// DefaultFlushMs is how long records of flush.policy=interval may be acknowledged and not durable where flush.ms
// does not say; MaxFlushMs is the most that it may say. Both in milliseconds.
const (
	DefaultFlushMs = 1000
	MaxFlushMs     = 60_000
)

// shortRetention is the age up to which a topic's records share buckets that are given back soon.
const shortRetention = 6 * time.Hour

// none is how Unbounded is spelled.
var none = strconv.FormatInt(Unbounded, 10)

// keys is THE table, in the order in which it is shown.
var keys = append([]*key{
	{
		name: KeyMaxMessageBytes, kind: TypeInt, preset: strconv.Itoa(DefaultMaxMessageBytes),
		min: MinMaxMessageBytes, max: math.MaxInt32,
		doc: "Largest batch in bytes, as stored (after compression), that the topic takes; never more than 10485760, whatever is set.",
		set: func(t *Topic, value string) {
			if n, ok := atoi(value); ok {
				t.MaxMessageBytes = min(n, MaxMaxMessageBytes)
			}
		},
	},
	{
		name: KeyCompressionType, kind: TypeString, preset: "producer",
		oneOf: []string{"producer", "uncompressed", "gzip", "lz4", "snappy", "zstd"},
		doc:   "Batches are kept in the compression that their producer chose, whatever is set here.",
		idle:  producerCompresses, does: []string{"producer"},
	},
	{
		name: KeyTimestampType, kind: TypeString, preset: timestampCreateTime,
		oneOf: []string{timestampCreateTime, timestampAppendTime},
		doc:   "Whether a record carries its producer's time (CreateTime) or its append's (LogAppendTime).",
		set:   func(t *Topic, value string) { t.LogAppendTime = value == timestampAppendTime },
	},
	{
		name: KeyTimestampBefore, kind: TypeLong, preset: none, max: Unbounded,
		doc: "How many milliseconds the timestamp of a record may precede its append; not for LogAppendTime.",
		set: func(t *Topic, value string) { t.TimestampBeforeMs = atLeast0(value, Unbounded) },
	},
	{
		name: KeyTimestampAfter, kind: TypeLong, preset: strconv.Itoa(DefaultTimestampAfterMs), max: Unbounded,
		doc: "How many milliseconds the timestamp of a record may follow its append; not for LogAppendTime.",
		set: func(t *Topic, value string) { t.TimestampAfterMs = atLeast0(value, DefaultTimestampAfterMs) },
	},
	{
		name: KeyCleanupPolicy, kind: TypeList, preset: policyDelete, parts: []string{policyCompact, policyDelete},
		doc: "What becomes of old records: delete (by age and size), compact (the newest of each key stays), or both.",
		set: func(t *Topic, value string) {
			have := split(value)
			t.Compact, t.keep = slices.Contains(have, policyCompact), !slices.Contains(have, policyDelete)
		},
	},
	{
		name: KeyRetentionMs, kind: TypeLong, preset: strconv.Itoa(KeepAll), min: KeepAll, max: math.MaxInt64,
		doc: "How long records are kept at least after their append, in milliseconds; -1 is for ever, the default. " +
			"Only with delete in cleanup.policy.",
		set: func(t *Topic, value string) { t.RetentionMs = keptFor(value) },
	},
	{
		name: KeyRetentionBytes, kind: TypeLong, preset: strconv.Itoa(KeepAll), min: KeepAll, max: math.MaxInt64,
		doc: "How many bytes of its newest records a partition keeps at least; -1 is all, the default. " +
			"Only with delete in cleanup.policy.",
		set: func(t *Topic, value string) { t.RetentionBytes = kept(value) },
	},
	{
		name: KeyMinCompactionLag, kind: TypeLong, preset: "0", max: math.MaxInt64,
		doc: "How many milliseconds after its append a record is safe from compaction.",
		set: func(t *Topic, value string) { t.MinLagMs = atLeast0(value, 0) },
	},
	{
		name: KeyMaxCompactionLag, kind: TypeLong, preset: none, min: 1, max: Unbounded,
		doc: "How many milliseconds after its append a record is compacted at the latest, or soon after, whatever " +
			KeyMinDirtyRatio + " says.",
		set: func(t *Topic, value string) { t.MaxLagMs = max(1, atLeast0(value, Unbounded)) },
	},
	{
		name: KeyDeleteRetentionMs, kind: TypeLong, preset: strconv.Itoa(DefaultDeleteRetentionMs), max: math.MaxInt64,
		doc: "How many milliseconds a null value, the mark of a deleted key, is kept after a compaction has reached it.",
		set: func(t *Topic, value string) { t.DeleteRetentionMs = atLeast0(value, DefaultDeleteRetentionMs) },
	},
	{
		name: KeyMinDirtyRatio, kind: TypeDouble, preset: ratio(DefaultDirtyRatio),
		doc: "The share of a partition's bytes written since its last compaction at which the next one begins.",
		set: func(t *Topic, value string) {
			if f, ok := asRatio(value); ok {
				t.DirtyRatio = f
			}
		},
	},
	{
		name: KeyStream, kind: TypeString, spell: spellStream,
		doc: "The subjects and limits of the topic's JetStream stream, as JSON; NATS clients set it. Only for one partition.",
		set: func(t *Topic, value string) { t.Stream = storedStream(value) },
	},
	{
		name: KeyKeepPerKey, kind: TypeInt, preset: "1", min: 1, max: MaxKeepPerKey,
		doc: "How many of the newest records of each key compaction leaves. With more than 1, a null value is one of " +
			"them like any other, whatever " + KeyDeleteRetentionMs + " says.",
		set: func(t *Topic, value string) {
			if n, ok := atoi(value); ok && n >= 1 {
				t.KeepPerKey = n
			}
		},
	},
	{
		name: KeyMinInsync, kind: TypeInt, preset: "1", min: 1, max: math.MaxInt32,
		doc: "Replicas that must have a batch before acks=all is answered: a majority of them always, and never more " +
			"than there are.",
		set: func(t *Topic, value string) {
			if n, ok := atoi(value); ok && n >= 1 {
				t.MinInsync = n
			}
		},
	},
	{
		name: KeyUncleanElection, kind: TypeBool, preset: "false", oneOf: []string{"false", "true"},
		doc:  "Only a replica that has everything that was acknowledged can lead, whatever is set here.",
		idle: "only a replica that has everything that was acknowledged can lead", does: []string{"false"},
	},
	{
		name: KeyFlushPolicy, kind: TypeString, preset: flushDurable, oneOf: []string{flushDurable, flushInterval},
		doc: "When a batch is acknowledged: when it is on the disk (durable), or when it is written and on the disk within " +
			KeyFlushMs + " (interval), so that a power cut may lose what was acknowledged last. " +
			"With more than one replica, interval has no effect: a batch is acknowledged when a majority has it on disk.",
		set: func(t *Topic, value string) { t.relaxed = value == flushInterval },
	},
	{
		name: KeyFlushMessages, kind: TypeLong, preset: "1", min: 1, max: Unbounded,
		doc:  "When a batch is on the disk is a matter of " + KeyFlushPolicy + ", whatever is set here.",
		idle: "when a batch is on the disk is a matter of " + KeyFlushPolicy, does: []string{"1", none},
	},
	{
		name: KeyFlushMs, kind: TypeLong, preset: "0", max: Unbounded,
		doc: "With " + KeyFlushPolicy + "=interval, how many milliseconds after its acknowledgement a batch is on the disk at " +
			"the latest: 1 to 60000, 1000 by default. Without effect on a durable or replicated topic, where that is before it.",
		set: func(t *Topic, value string) {
			if n, err := strconv.ParseInt(value, 10, 64); err == nil && n >= 1 && n <= MaxFlushMs {
				t.flushMs = n
			}
		},
	},
	{
		name: KeyDeadLetters, kind: TypeBool, preset: "false", oneOf: booleans,
		doc: "Whether share groups may write their dead letters to the topic.",
		set: func(t *Topic, value string) { t.DeadLetters = value == "true" },
	},
	hint(KeySegmentJitterMs, TypeLong, "0", 0, math.MaxInt64),
	hint(KeySegmentIndexBytes, TypeInt, "10485760", 4, math.MaxInt32),
	hint(KeyIndexInterval, TypeInt, "4096", 0, math.MaxInt32),
	{name: KeyPreallocate, kind: TypeBool, preset: "false", oneOf: booleans, doc: withoutEffect, idle: sharedFiles},
	level(KeyGzipLevel, "-1", -1, 9),
	level(KeyLz4Level, "9", 1, 17),
	level(KeyZstdLevel, "3", -131072, 22),
	{name: KeyThrottledLeaders, kind: TypeList, replicas: true, doc: unthrottled, idle: notThrottled},
	{name: KeyThrottledFollower, kind: TypeList, replicas: true, doc: unthrottled, idle: notThrottled},
}, slices.Concat(tieringKeys, validationKeys)...)

var booleans = []string{"false", "true"}

// hint is a number that says how Kafka is to lay a topic out in files. Kafka Streams sets one on each topic that
// it makes, and does not start where it is refused. What a client can see does not depend on it: any value that
// Kafka takes is kept and shown, and nothing else is done with it.
func hint(name string, kind ValueType, preset string, least, most int64) *key {
	return &key{name: name, kind: kind, preset: preset, min: least, max: most, doc: withoutEffect, idle: sharedFiles}
}

// level is how hard Kafka compresses again what came in another compression than a topic's.
func level(name, preset string, least, most int64) *key {
	return &key{
		name: name, kind: TypeInt, preset: preset, min: least, max: most, idle: producerCompresses,
		doc: "Accepted for Kafka's tools, but has no effect: " + producerCompresses + ".",
	}
}

// What is said of keys that are taken and do nothing.
const (
	withoutEffect = "Accepted for Kafka's tools, but has no effect: topics share the files of a node, " +
		"which are rolled and deleted for all of them together."
	unthrottled = "Accepted for Kafka's tools, but has no effect: the throttle rates of the nodes apply to all replicas that move."

	sharedFiles        = "topics share the files of a node"
	producerCompresses = "batches are kept in the compression that their producer chose"
	notThrottled       = "all replicas that move are throttled"
)

// otherwise says, for keys that Kafka has and this engine has not, how what they are for is done here.
var otherwise = map[string]string{
	"message.timestamp.difference.max.ms": "its two directions are " + KeyTimestampBefore + " and " +
		KeyTimestampAfter,
}

// Keys returns the names of all topic keys, in the order of the table.
func Keys() []string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.name
	}
	return names
}

func keyNamed(name string) (*key, bool) {
	for _, k := range keys {
		if k.name == name {
			return k, true
		}
	}
	return nil, false
}

// unknownKey names the nearest key of the table.
func unknownKey(name string) error {
	if why, ok := otherwise[name]; ok {
		return fault.New(fault.InvalidConfig, "topic key %s is not in this engine: %s", name, why).
			WithHint("leave %s out; the keys are %s", name, strings.Join(obeyed(), ", "))
	}
	return fault.New(fault.InvalidConfig, "topic key %q is not in this version", clip(name)).
		WithHint("nearest is %s; the keys are %s", spelling.Nearest(name, Keys()), strings.Join(obeyed(), ", "))
}

// obeyed lists the keys that have an effect.
func obeyed() []string {
	return slices.DeleteFunc(Keys(), func(name string) bool {
		k, _ := keyNamed(name)
		return k.idle != "" && k.does == nil
	})
}

// clip keeps a client's text from filling a message.
func clip(s string) string {
	const most = 64
	if len(s) <= most {
		return s
	}
	return s[:most] + "…"
}
