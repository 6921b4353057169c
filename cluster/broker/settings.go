package broker

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// Loggers are the log levels of this node, as configuration entries.
type Loggers interface {
	Describe() []config.Entry
	Alter(ops []config.Op, validateOnly bool) error
}

// DescribeSettings lists the settings of a group through any port, or the cluster-wide defaults if group is empty.
func DescribeSettings(p Port, who Who, group string) ([]config.Entry, error) {
	d := p.DescribeConfigs(who, []ConfigResource{{Type: settingsType(group), Name: group}})[0]
	return slices.DeleteFunc(d.Entries, func(e config.Entry) bool { return group == "" && !config.IsClusterKey(e.Key) }), d.Err
}

// AlterSettings changes what DescribeSettings lists. It does not block. Unlike Kafka's requests, it rejects the deletion of an unknown
// key, which is likely misspelled.
func AlterSettings(p Port, who Who, group string, ops []config.Op, validateOnly bool, deadline time.Time, done func(error)) {
	for _, op := range ops {
		if group == "" && op.Verb == config.Delete && !config.IsClusterKey(op.Key) {
			done(config.NotDynamic(op.Key))
			return
		}
	}
	change := []AlterConfig{{Type: settingsType(group), Name: group, Ops: ops}}
	p.AlterConfigs(who, change, validateOnly, deadline, func(a []AlteredConfig) { done(a[0].Err) })
}

func settingsType(group string) ResourceType {
	if group == "" {
		return ResourceBroker
	}
	return ResourceGroup
}

// ConfiguredGroups implements Metadata.
func (c Catalog) ConfiguredGroups(Who) []string { return slices.Sorted(maps.Keys(c.Table().Groups)) }

// nodeConfig lists the node's static keys, followed by the cluster-wide defaults.
func (b *Broker) nodeConfig() []config.Entry {
	return slices.Concat(b.c.MemberConfig(), config.DescribeCluster(b.Table().Config))
}

// checkBrokerOps rejects what cannot be set on a node, or cluster-wide. An operation without an effect is accepted: tools delete
// throttles that were never set, and write back what they have read.
func (b *Broker) checkBrokerOps(r AlterConfig) error {
	if err := b.isSelf(r.Name); err != nil {
		return err
	}
	entries, clusterWide := b.nodeConfig(), r.Name == ""
	for _, op := range r.Ops {
		switch {
		case !changes(entries, op), isThrottle(op.Key) && !clusterWide, config.IsClusterKey(op.Key) && clusterWide:
		case isThrottle(op.Key):
			return fault.New(fault.InvalidRequest, "%s has no cluster-wide value", op.Key).
				WithHint("set it on each node, or set the balancer's rate")
		case config.IsClusterKey(op.Key):
			return fault.New(fault.InvalidRequest, "%s cannot differ between nodes", op.Key).
				WithHint("set it cluster-wide: kafka-configs.sh --entity-default, or millstream cluster config")
		default:
			return config.NotDynamic(op.Key)
		}
	}
	return nil
}

// changes reports whether an operation would change a static configuration.
func changes(entries []config.Entry, op config.Op) bool {
	same := func(e config.Entry) bool { return e.Key == op.Key && op.Value != nil && e.Value == *op.Value }
	return op.Verb != config.Delete && (op.Verb != config.Set || !slices.ContainsFunc(entries, same))
}

// checkLoggers rejects a logger resource that is not this node's.
func (b *Broker) checkLoggers(node string) error {
	if node == "" || b.c.Loggers == nil {
		return fault.New(fault.InvalidRequest, "log levels belong to one node").WithHint("name it by its id")
	}
	return b.isSelf(node)
}

func (b *Broker) alterLoggers(r AlterConfig, validateOnly bool) error {
	if r.Replace {
		return fault.New(fault.InvalidRequest, "log levels cannot be replaced as a whole").WithHint("use IncrementalAlterConfigs")
	}
	return b.c.Loggers.Alter(r.Ops, validateOnly)
}

// settingsChange returns the part of a request that goes to the metadata, if there is one.
func (b *Broker) settingsChange(r AlterConfig, upgrading bool) (meta.SettingsChange, bool) {
	change := meta.SettingsChange{Group: r.Name, Ops: r.Ops, Replace: r.Replace}
	if r.Type != ResourceBroker || r.Name != "" {
		return change, r.Type == ResourceGroup
	}
	change.Ops = slices.DeleteFunc(slices.Clone(r.Ops), func(op config.Op) bool { return !config.IsClusterKey(op.Key) })
	if upgrading && len(b.Table().Config.Overrides) == 0 { // what 0.2.0 accepts must work during the upgrade
		entries := b.nodeConfig()
		return change, slices.ContainsFunc(change.Ops, func(op config.Op) bool { return changes(entries, op) })
	}
	return change, len(change.Ops) > 0 || r.Replace
}

// alterSettings applies the changes of a request to loggers, groups and cluster-wide defaults, and stores the results in out.
func (b *Broker) alterSettings(a []AlterConfig, out []AlteredConfig, validateOnly bool, deadline time.Time, done func()) {
	request := controller.AlterSettings{ValidateOnly: validateOnly, Deadline: deadline}
	upgrading := meta.KnowSettings(b.Table())
	var at []int
	for i, r := range a {
		switch change, stored := b.settingsChange(r, upgrading != nil); {
		case out[i].Err != nil:
		case r.Type == ResourceLogger:
			out[i].Err = b.alterLoggers(r, validateOnly)
		case stored && upgrading != nil:
			out[i].Err = upgrading
		case stored:
			request.Changes, at = append(request.Changes, change), append(at, i)
		}
	}
	b.askToAlter(request, at, out, deadline, done)
}

// askToAlter sends the controller a request unless it is empty. The result of its nth change goes to out[at[n]].
func (b *Broker) askToAlter(request any, at []int, out []AlteredConfig, deadline time.Time, done func()) {
	if len(at) == 0 {
		done()
		return
	}
	ask(b, deadline, request, func(altered controller.TopicsAltered, err error) {
		for n, i := range at {
			if out[i].Err = err; err == nil {
				out[i].Err = altered.Errs[n]
			}
		}
		done()
	})
}
