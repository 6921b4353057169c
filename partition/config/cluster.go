package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/spelling"
)

// Cluster has the cluster-wide defaults of topic and group keys, which Kafka calls dynamic default broker configs. It is immutable,
// and its zero value sets nothing.
type Cluster struct {
	Overrides map[string]string // by Kafka's broker key, such as log.retention.ms

	topic, managedTopic map[string]string // by topic key
	group               *Group
}

// defaultKey is a broker key that is the default of a topic key or a group key.
type defaultKey struct {
	*key
	of *key
}

// defaultKeys are the broker keys that can be set cluster-wide. Keys without an effect are left out, and so is flush.ms, which
// means something only next to a topic's flush.policy.
var defaultKeys = func() (all []defaultKey) {
	add := func(name string, of *key) {
		k := *of
		k.scope, k.name = scopeBroker, name
		all = append(all, defaultKey{&k, of})
	}
	for _, k := range keys {
		if name := clusterKey[k.name]; name != "" && k.idle == "" && k.name != KeyFlushMs {
			add(name, k)
		}
	}
	for _, k := range groupKeys {
		if k.kind == TypeInt {
			add("group."+k.name, k.key)
		}
	}
	return all
}()

// StoredCluster parses settings that were validated earlier, and keeps the map.
func StoredCluster(overrides map[string]string) Cluster {
	c := Cluster{Overrides: overrides}
	var group map[string]string
	for _, k := range defaultKeys {
		value, ok := overrides[k.name]
		if !ok {
			continue
		}
		set := map[string]string{k.of.name: value}
		if k.of.scope == scopeGroup {
			group = merged(group, set)
			continue
		}
		c.topic = merged(c.topic, set)
		if k.of.name == KeyMaxMessageBytes || k.of.name == KeyMinInsync {
			c.managedTopic = merged(c.managedTopic, set)
		}
	}
	if group != nil {
		c.group = StoredGroup(nil, group)
	}
	return c
}

// Group returns the configuration of a group with these settings of its own.
func (c Cluster) Group(overrides map[string]string) *Group {
	defaults := c.group
	if defaults == nil {
		defaults = DefaultGroup()
	}
	if len(overrides) == 0 {
		return defaults
	}
	return StoredGroup(overrides, defaults.Inherited)
}

// Topic is Stored with the defaults that apply to the named topic.
func (c Cluster) Topic(name string, overrides map[string]string) Topic {
	inherited := c.inheritedBy(name, overrides)
	if len(inherited) == 0 {
		return Stored(overrides)
	}
	t := Stored(merged(inherited, overrides))
	t.Overrides, t.Inherited = overrides, inherited
	return t
}

// inheritedBy selects the defaults of a topic. Streams and applications rely on the built-in retention, cleanup policy and timestamps
// of their topics, and would lose data with others.
func (c Cluster) inheritedBy(name string, overrides map[string]string) map[string]string {
	switch {
	case strings.HasPrefix(name, "__"):
		return nil
	case overrides[KeyStream] != "", strings.HasSuffix(name, "-changelog"), strings.HasSuffix(name, "-repartition"):
		return c.managedTopic
	}
	return c.topic
}

// CheckTopic rejects topic settings that are consistent by themselves, but not with the defaults. Error: fault.InvalidConfig.
func (c Cluster) CheckTopic(name string, overrides map[string]string) error {
	inherited := c.inheritedBy(name, overrides)
	if len(inherited) == 0 {
		return nil
	}
	alone, with := Stored(overrides), Stored(merged(inherited, overrides))
	if err := with.check(); err != nil && alone.check() == nil {
		return fault.New(fault.InvalidConfig, "the settings of topic %s conflict with the cluster-wide defaults: %w", name, err)
	}
	return nil
}

// PlanCluster is Plan for the cluster-wide defaults.
func PlanCluster(c Cluster, ops []Op, replace bool) (Change, error) {
	keys := keySet{scope: scopeBroker, named: defaultKeyNamed, unknown: NotDynamic}
	return keys.plan(c.Overrides, ops, replace, func(change Change) error {
		after := StoredCluster(change.Apply(c.Overrides))
		topic := Stored(after.topic)
		if err := topic.check(); err != nil {
			return err
		}
		return CheckGroup(nil, after.Group(nil).Inherited)
	})
}

// DescribeCluster lists every key that can be set cluster-wide, with its value, default and source.
func DescribeCluster(c Cluster) []Entry {
	entries := make([]Entry, len(defaultKeys))
	for i, k := range defaultKeys {
		entries[i] = k.entry(c.Overrides, nil, SourceCluster)
	}
	return entries
}

// BrokerKeyOf returns the broker key that is the default of a topic key or a group key, or the key itself if there is none.
func BrokerKeyOf(name string) string {
	if i := slices.IndexFunc(defaultKeys, func(k defaultKey) bool { return k.of.name == name }); i >= 0 {
		return defaultKeys[i].name
	}
	return name
}

// IsClusterKey reports whether a broker key can be set cluster-wide.
func IsClusterKey(name string) bool {
	_, ok := defaultKeyNamed(name)
	return ok
}

func defaultKeyNamed(name string) (*key, bool) {
	if i := slices.IndexFunc(defaultKeys, func(k defaultKey) bool { return k.name == name }); i >= 0 {
		return defaultKeys[i].key, true
	}
	return nil, false
}

// NotDynamic explains why a broker key cannot be set while the cluster runs. The code is fault.InvalidRequest for a key that needs
// a restart, as in Kafka, and fault.InvalidConfig for a key without a meaning here.
func NotDynamic(name string) error {
	for _, k := range brokerKeys {
		if k.name == name {
			return fault.New(fault.InvalidRequest, "broker key %s cannot change while a node runs", name).
				WithHint("change the node's file, environment or flags, and restart it")
		}
	}
	for _, k := range keys {
		switch {
		case name == "" || clusterKey[k.name] != name:
		case k.idle != "":
			return fault.New(fault.InvalidConfig, "broker key %s would have no effect: %s", name, k.idle).WithHint("leave it out")
		default:
			return fault.New(fault.InvalidConfig, "broker key %s has no cluster-wide value", name).WithHint("set %s on each topic", k.name)
		}
	}
	names := make([]string, len(defaultKeys))
	for i, k := range defaultKeys {
		names[i] = k.name
	}
	return fault.New(fault.InvalidConfig, "broker key %q has no meaning in Millstream", clip(name)).
		WithHint("nearest is %s; `millstream cluster config` lists the keys that can be set", spelling.Nearest(name, names))
}

// merged returns a new map with the overrides on top of the defaults.
func merged(defaults, overrides map[string]string) map[string]string {
	all := make(map[string]string, len(defaults)+len(overrides))
	maps.Copy(all, defaults)
	maps.Copy(all, overrides)
	return all
}
