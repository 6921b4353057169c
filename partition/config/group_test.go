package config

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/promise"
)

// assignments turns "a=1 b=2" into operations.
func assignments(text string) (ops []Op) {
	for _, pair := range strings.Fields(text) {
		key, value, _ := strings.Cut(pair, "=")
		ops = append(ops, Op{Key: key, Value: &value})
	}
	return ops
}

// Goal: each group key reaches its own field. Method: a distinct value for every key.
func TestGroupKeysAreParsed(t *testing.T) {
	ops := assignments(`consumer.session.timeout.ms=2000 consumer.heartbeat.interval.ms=100 consumer.assignment.interval.ms=0
		share.session.timeout.ms=3000 share.heartbeat.interval.ms=200 share.assignment.interval.ms=7 share.record.lock.duration.ms=4000
		share.delivery.count.limit=3 share.partition.max.record.locks=150 share.auto.offset.reset=by_duration:P1DT2H
		share.isolation.level=read_committed share.renew.acknowledge.enable=false errors.deadletterqueue.topic.name=dead
		errors.deadletterqueue.copy.record.enable=true`)
	change, err := PlanGroup(DefaultGroup(), ops, false)
	if err != nil || len(ops) != len(groupKeys) {
		t.Fatalf("%d of %d keys: %v", len(ops), len(groupKeys), err)
	}
	const ms = time.Millisecond
	want := Share{
		Membership: Membership{3000 * ms, 200 * ms, 7 * ms}, LockDuration: 4000 * ms, DeliveryLimit: 3, MaxRecordLocks: 150,
		Reset: ResetByDuration, ResetDuration: 26 * time.Hour, ReadCommitted: true, DeadLetterTopic: "dead", DeadLetterCopy: true,
	}
	if g := StoredGroup(change.Set, nil); g.Consumer != (Membership{2000 * ms, 100 * ms, 0}) || g.Share != want {
		t.Errorf("%+v", g)
	}
}

// Goal: invalid group settings and defaults are rejected with the reason. Method: a table.
func TestSettingsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"share.auto.ofset.reset=latest":                "nearest is share.auto.offset.reset",
		"streams.num.standby.replicas=1":               "KIP-1071",
		"share.delivery.count.limit=1":                 "group key share.delivery.count.limit",
		"share.session.timeout.ms=5000":                "must be less than",
		"share.auto.offset.reset=by_duration:PT":       "none of",
		"share.auto.offset.reset=by_duration:P1M":      "none of",
		"share.auto.offset.reset=by_duration:P999999D": "292 years",
		"errors.deadletterqueue.topic.name=__audit":    "begins with __",
	} {
		if _, err := PlanGroup(DefaultGroup(), assignments(text), false); fault.CodeOf(err) != fault.InvalidConfig ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	for text, want := range map[string]string{
		"log.retention.ms=soon": "broker key log.retention.ms", "log.retention.hours=1": "nearest is log.retention.ms",
		"compression.type=zstd": "no effect", "num.partitions=3": "restart", "log.flush.interval.ms=5": "on each topic",
		"group.share.heartbeat.interval.ms=50000":                                 "must be less than",
		"log.cleaner.min.compaction.lag.ms=9 log.cleaner.max.compaction.lag.ms=8": "is more than",
	} {
		if _, err := PlanCluster(Cluster{}, assignments(text), false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// Goal: stored values that conflict, or come from another build, still give a usable group. Method: one of each.
func TestStoredGroupIsUsable(t *testing.T) {
	g := StoredGroup(map[string]string{KeyShareSession: "3000", KeyShareOffsetReset: "random", "later.key": "1"}, nil)
	if g.Share.HeartbeatInterval != time.Second || g.Share.Reset != ResetLatest {
		t.Errorf("%+v", g.Share)
	}
}

// Goal: ISO 8601 durations are read exactly. Method: seeded durations, formatted from their parts.
func TestResetDurations(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		d, h, m, ms := rng.IntN(9999), rng.IntN(99), rng.IntN(999), rng.IntN(99_999)
		text := fmt.Sprintf("by_duration:P%dDT%dH%dM%d.%03dS", d, h, m, ms/1000, ms%1000)
		want := time.Duration((d*24+h)*60+m)*time.Minute + time.Duration(ms)*time.Millisecond
		if _, got, ok := parseOffsetReset(text); !ok || got != want {
			t.Fatalf("%s is %v, want %v", text, got, want)
		}
	}
}

// Goal: no value makes a group unusable, and accepted values are short. Method: any value for any key.
func FuzzGroupSetting(f *testing.F) {
	f.Add(uint8(9), "by_duration:P1DT1H1M1.5S")
	f.Add(uint8(3), "1000")
	f.Fuzz(func(t *testing.T, n uint8, value string) {
		k := groupKeys[int(n)%len(groupKeys)]
		s := StoredGroup(map[string]string{k.name: value}, nil).Share
		if _, err := k.accept(value); err == nil && len(value) > MaxNameBytes || s.ResetDuration < 0 || s.HeartbeatInterval <= 0 ||
			s.HeartbeatInterval >= s.SessionTimeout {
			t.Errorf("%s=%q: %+v", k.name, value, s)
		}
	})
}

// Goal: group keys and cluster-wide keys keep their names, types and defaults. Method: the list of what was promised.
func TestGroupAndClusterSettingsStay(t *testing.T) {
	var have []string
	for _, e := range append(DescribeGroup(DefaultGroup()), DescribeCluster(Cluster{})...) {
		have = append(have, strings.TrimSpace(fmt.Sprintf("%s type %d %s", e.Key, e.Type, e.Default)))
	}
	promise.Keep(t, "testdata/promised_dynamic_settings.txt", have)
}
