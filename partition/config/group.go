package config

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/spelling"
)

// Limits of the group settings in the metadata, which every node holds in memory.
const (
	MaxConfiguredGroups         = 10_000
	MaxConfiguredGroupNameBytes = 1024
)

// Group is the parsed configuration of a consumer group (KIP-848) or a share group (KIP-932). Classic groups have none: their
// members choose the timeouts. It is immutable.
type Group struct {
	Consumer Membership
	Share    Share

	Overrides map[string]string // what was set on the group
	Inherited map[string]string // the cluster-wide defaults, by group key
}

// Membership has the timing that the coordinator imposes on members.
type Membership struct {
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration // always less than SessionTimeout
	AssignmentInterval time.Duration // the least time between two target assignments; may be 0
}

// Share has the settings of a share group.
type Share struct {
	Membership
	LockDuration   time.Duration // how long a member holds an acquired record
	DeliveryLimit  int           // delivery attempts per record
	MaxRecordLocks int           // acquired records per partition
	Reset          OffsetReset
	ResetDuration  time.Duration // how far back ResetByDuration starts
	ReadCommitted  bool
	Renew          bool // members may renew their locks

	DeadLetterTopic string // empty for none; the topic must have Topic.DeadLetters
	DeadLetterCopy  bool   // dead letters carry the record's key and value
}

// OffsetReset says where a share group starts in a partition for which it has no state.
type OffsetReset int8

// The values of share.auto.offset.reset.
const (
	ResetLatest OffsetReset = iota
	ResetEarliest
	ResetByDuration
)

var defaultGroup = StoredGroup(nil, nil)

// DefaultGroup returns the configuration of a group for which nothing is set. The defaults are those of Kafka 4.4, except that
// consumers send a heartbeat every second: the interval bounds how fast a group settles.
func DefaultGroup() *Group { return defaultGroup }

// StoredGroup parses settings that were validated earlier, and keeps both maps. A value that this build does not accept counts as
// the default.
func StoredGroup(overrides, inherited map[string]string) *Group {
	g := &Group{Overrides: overrides, Inherited: inherited}
	g.parse()
	// Two concurrent changes can each be valid, and conflict.
	for _, m := range []*Membership{&g.Consumer, &g.Share.Membership} {
		if m.HeartbeatInterval >= m.SessionTimeout {
			m.HeartbeatInterval = m.SessionTimeout / 3
		}
	}
	return g
}

func (g *Group) parse() {
	for _, k := range groupKeys {
		value, err := k.accept(k.entry(g.Overrides, g.Inherited, SourceGroup).Value)
		if err != nil {
			value = k.preset
		}
		k.apply(g, value)
	}
}

// CheckGroup rejects group settings that contradict each other. Error: fault.InvalidConfig.
func CheckGroup(overrides, inherited map[string]string) error {
	g := Group{Overrides: overrides, Inherited: inherited}
	g.parse()
	if err := g.Consumer.check(KeyConsumerHeartbeat, KeyConsumerSession); err != nil {
		return err
	}
	return g.Share.check(KeyShareHeartbeat, KeyShareSession)
}

func (m Membership) check(heartbeatKey, sessionKey string) error {
	if m.HeartbeatInterval < m.SessionTimeout {
		return nil
	}
	return fault.New(fault.InvalidConfig, "%s=%d must be less than %s=%d", heartbeatKey, m.HeartbeatInterval.Milliseconds(),
		sessionKey, m.SessionTimeout.Milliseconds()).WithHint("change both in one request")
}

// CheckGroupName rejects a group id under which no settings can be stored. Error: fault.InvalidRequest.
func CheckGroupName(name string) error {
	if name == "" || len(name) > MaxConfiguredGroupNameBytes || !utf8.ValidString(name) {
		return fault.New(fault.InvalidRequest, "group %q cannot have settings", clip(name)).
			WithHint("use a group id of 1 to %d bytes of UTF-8", MaxConfiguredGroupNameBytes)
	}
	return nil
}

// PlanGroup is Plan for the settings of a group.
func PlanGroup(g *Group, ops []Op, replace bool) (Change, error) {
	keys := keySet{scope: scopeGroup, named: groupKeyNamed, unknown: unknownGroupKey}
	return keys.plan(g.Overrides, ops, replace, func(c Change) error { return CheckGroup(c.Apply(g.Overrides), g.Inherited) })
}

// DescribeGroup lists every group key with its value, default and source.
func DescribeGroup(g *Group) []Entry {
	entries := make([]Entry, len(groupKeys))
	for i, k := range groupKeys {
		entries[i] = k.entry(g.Overrides, g.Inherited, SourceGroup)
	}
	return entries
}

var groupKeysByName = func() map[string]*key {
	byName := map[string]*key{}
	for _, k := range groupKeys {
		byName[k.name] = k.key
	}
	return byName
}()

func groupKeyNamed(name string) (*key, bool) {
	k, ok := groupKeysByName[name]
	return k, ok
}

func unknownGroupKey(name string) error {
	if strings.HasPrefix(name, "streams.") {
		return fault.New(fault.InvalidConfig, "group key %q is for streams groups (KIP-1071), which are not supported", clip(name)).
			WithHint("run Kafka Streams with group.protocol=classic")
	}
	names := slices.Sorted(maps.Keys(groupKeysByName))
	return fault.New(fault.InvalidConfig, "group key %q is unknown", clip(name)).
		WithHint("nearest is %s; the keys are %s", spelling.Nearest(name, names), strings.Join(names, ", "))
}
