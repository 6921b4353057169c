package config

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// The names of the group keys, as in Kafka.
const (
	KeyConsumerSession    = "consumer.session.timeout.ms"
	KeyConsumerHeartbeat  = "consumer.heartbeat.interval.ms"
	KeyConsumerAssignment = "consumer.assignment.interval.ms"
	KeyShareSession       = "share.session.timeout.ms"
	KeyShareHeartbeat     = "share.heartbeat.interval.ms"
	KeyShareAssignment    = "share.assignment.interval.ms"
	KeyShareLockDuration  = "share.record.lock.duration.ms"
	KeyShareDeliveryLimit = "share.delivery.count.limit"
	KeyShareRecordLocks   = "share.partition.max.record.locks"
	KeyShareOffsetReset   = "share.auto.offset.reset"
	KeyShareIsolation     = "share.isolation.level"
	KeyShareRenew         = "share.renew.acknowledge.enable"
	KeyDeadLetterTopic    = "errors.deadletterqueue.topic.name"
	KeyDeadLetterCopy     = "errors.deadletterqueue.copy.record.enable"
)

// KeyDeadLetters is the topic key that lets share groups write dead letters to the topic (KIP-1191).
const KeyDeadLetters = "errors.deadletterqueue.group.enable"

// groupKey is a key with the function that stores an accepted value.
type groupKey struct {
	*key
	apply func(g *Group, value string)
}

// groupKeys is the table of group keys, in the order in which it is shown. Kafka narrows the bounds by broker settings, which do
// not exist here.
var groupKeys = []groupKey{
	sessionKey(KeyConsumerSession, func(g *Group) *time.Duration { return &g.Consumer.SessionTimeout }),
	heartbeatKey(KeyConsumerHeartbeat, "1000", func(g *Group) *time.Duration { return &g.Consumer.HeartbeatInterval }),
	assignmentKey(KeyConsumerAssignment, func(g *Group) *time.Duration { return &g.Consumer.AssignmentInterval }),
	sessionKey(KeyShareSession, func(g *Group) *time.Duration { return &g.Share.SessionTimeout }),
	heartbeatKey(KeyShareHeartbeat, "5000", func(g *Group) *time.Duration { return &g.Share.HeartbeatInterval }),
	assignmentKey(KeyShareAssignment, func(g *Group) *time.Duration { return &g.Share.AssignmentInterval }),
	durationKey(key{
		name: KeyShareLockDuration, preset: "30000", min: 1000, max: 3_600_000,
		doc: "Milliseconds for which a member holds an acquired record before it is delivered again.",
	}, func(g *Group) *time.Duration { return &g.Share.LockDuration }),
	numberKey(key{
		name: KeyShareDeliveryLimit, preset: "5", min: 2, max: 25, doc: "Delivery attempts after which a record is given up.",
	}, func(g *Group, n int) { g.Share.DeliveryLimit = n }),
	numberKey(key{
		name: KeyShareRecordLocks, preset: "2000", min: 100, max: 10_000, doc: "Records of one partition that can be acquired at a time.",
	}, func(g *Group, n int) { g.Share.MaxRecordLocks = n }),
	textKey(key{
		name: KeyShareOffsetReset, preset: "latest", spell: acceptOffsetReset,
		doc: "Where the group starts in a topic that is new to it: latest, earliest, or by_duration: and an ISO 8601 duration.",
	}, func(g *Group, value string) { g.Share.Reset, g.Share.ResetDuration, _ = parseOffsetReset(value) }),
	textKey(key{
		name: KeyShareIsolation, preset: "read_uncommitted", oneOf: []string{"read_uncommitted", "read_committed"},
		doc: "With read_committed, records of open and aborted transactions are not delivered.",
	}, func(g *Group, value string) { g.Share.ReadCommitted = value == "read_committed" }),
	switchKey(KeyShareRenew, true, "Whether members may renew the locks of their records.",
		func(g *Group) *bool { return &g.Share.Renew }),
	textKey(key{
		name: KeyDeadLetterTopic, spell: acceptDeadLetterTopic,
		doc: "Topic for records that were rejected or given up; empty for none. It needs " + KeyDeadLetters + "=true.",
	}, func(g *Group, value string) { g.Share.DeadLetterTopic = value }),
	switchKey(KeyDeadLetterCopy, false, "Whether a dead letter carries the key and the value of its record.",
		func(g *Group) *bool { return &g.Share.DeadLetterCopy }),
}

func sessionKey(name string, field func(*Group) *time.Duration) groupKey {
	const doc = "Milliseconds without a heartbeat after which a member is removed."
	return durationKey(key{name: name, preset: "45000", min: 1000, max: 1_800_000, doc: doc}, field)
}

func heartbeatKey(name, preset string, field func(*Group) *time.Duration) groupKey {
	const doc = "Milliseconds between the heartbeats of a member; less than the session timeout."
	return durationKey(key{name: name, preset: preset, min: 50, max: 600_000, doc: doc}, field)
}

func assignmentKey(name string, field func(*Group) *time.Duration) groupKey {
	const doc = "Least milliseconds between two computations of the target assignment."
	return durationKey(key{name: name, preset: "1000", max: 15_000, doc: doc}, field)
}

func durationKey(k key, field func(*Group) *time.Duration) groupKey {
	return numberKey(k, func(g *Group, ms int) { *field(g) = time.Duration(ms) * time.Millisecond })
}

func numberKey(k key, apply func(*Group, int)) groupKey {
	k.scope, k.kind = scopeGroup, TypeInt
	return groupKey{&k, func(g *Group, value string) {
		n, _ := atoi(value)
		apply(g, n)
	}}
}

func textKey(k key, apply func(*Group, string)) groupKey {
	k.scope, k.kind = scopeGroup, TypeString
	return groupKey{&k, apply}
}

func switchKey(name string, preset bool, doc string, field func(*Group) *bool) groupKey {
	k := &key{scope: scopeGroup, name: name, kind: TypeBool, preset: strconv.FormatBool(preset), oneOf: booleans, doc: doc}
	return groupKey{k, func(g *Group, value string) { *field(g) = value == "true" }}
}

func acceptDeadLetterTopic(value string) (string, error) {
	if value != "" && (CheckName(value) != nil || strings.HasPrefix(value, "__")) {
		return "", fault.New(fault.InvalidConfig, "group key %s=%q is not a valid topic name, or begins with __", KeyDeadLetterTopic,
			clip(value)).WithHint("name a topic that has %s=true", KeyDeadLetters)
	}
	return value, nil
}

func acceptOffsetReset(value string) (string, error) {
	if _, _, ok := parseOffsetReset(value); !ok {
		return "", fault.New(fault.InvalidConfig, "group key %s=%q is none of latest, earliest, by_duration:PnDTnHnMn.nS",
			KeyShareOffsetReset, clip(value)).WithHint("by_duration:PT1H starts one hour back; the limit is 292 years")
	}
	return value, nil
}

// isoDuration matches the ISO 8601 durations without months, years and signs.
var isoDuration = regexp.MustCompile(`^P(?:(\d{1,9})D)?(?:T((?:\d{1,12}H)?(?:\d{1,12}M)?(?:\d{1,12}(?:\.\d{0,9})?S)?))?$`)

func parseOffsetReset(value string) (reset OffsetReset, back time.Duration, ok bool) {
	switch value {
	case "latest":
		return ResetLatest, 0, true
	case "earliest":
		return ResetEarliest, 0, true
	}
	text, ok := strings.CutPrefix(value, "by_duration:")
	text = strings.ToUpper(text)
	parts := isoDuration.FindStringSubmatch(text)
	if !ok || parts == nil || text == "P" || strings.HasSuffix(text, "T") {
		return ResetLatest, 0, false
	}
	days, _ := atoi(parts[1])
	back, err := time.ParseDuration(strconv.FormatInt(int64(days)*24, 10) + "h" + strings.ToLower(parts[2]))
	return ResetByDuration, back, err == nil
}
