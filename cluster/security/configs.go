package security

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
)

// configured returns the ACL resource for a configuration. Anything but a topic or a group belongs to the cluster.
func configured(t broker.ResourceType, name string) access.Resource {
	switch t {
	case broker.ResourceTopic:
		return topicNamed(name)
	case broker.ResourceGroup:
		return groupNamed(name)
	}
	return theCluster
}

// Identity needs no permission.
func (g *Guard) Identity() broker.Identity { return g.port.Identity() }

// ConfiguredGroups lists the groups whose settings the caller may describe. As in Kafka, DescribeConfigs on the cluster shows all.
func (g *Guard) ConfiguredGroups(who broker.Who) []string {
	a := g.authorization(who)
	if a.out != nil {
		return nil
	}
	all := a.may(access.DescribeConfigs, theCluster)
	return only(g.port.ConfiguredGroups(who), func(name string) bool { return all || a.may(access.DescribeConfigs, groupNamed(name)) })
}

// DescribeConfigs needs DescribeConfigs on each topic or group, or on the cluster for a node.
func (g *Guard) DescribeConfigs(who broker.Who, r []broker.ConfigResource) []broker.ConfigDescription {
	a := g.authorization(who)
	return now(r, func(r broker.ConfigResource) error { return a.need(access.DescribeConfigs, configured(r.Type, r.Name)) },
		func(r broker.ConfigResource, err error) broker.ConfigDescription {
			return broker.ConfigDescription{Resource: r, Err: err}
		},
		func(r []broker.ConfigResource) []broker.ConfigDescription { return g.port.DescribeConfigs(who, r) })
}

// AlterConfigs needs AlterConfigs on each topic or group, or on the cluster for a node, and Read on the subjects that it newly binds.
func (g *Guard) AlterConfigs(
	who broker.Who, c []broker.AlterConfig, validateOnly bool, deadline time.Time, done func([]broker.AlteredConfig),
) {
	a := g.authorization(who)
	batch[broker.AlterConfig, broker.AlteredConfig]{
		check: a.needAlter,
		refused: func(c broker.AlterConfig, err error) broker.AlteredConfig {
			return broker.AlteredConfig{Type: c.Type, Name: c.Name, Err: err}
		},
		ask: func(c []broker.AlterConfig, done func([]broker.AlteredConfig)) {
			g.port.AlterConfigs(who, c, validateOnly, deadline, done)
		},
		tell: func(c broker.AlterConfig, r broker.AlteredConfig) broker.AlteredConfig {
			if !validateOnly {
				a.configChanged(c, r.Err)
			}
			r.Err = a.redact(c.Name, r.Err)
			return r
		},
	}.run(a.ownedChanges(c), done)
}

func (a authorization) needAlter(c broker.AlterConfig) error {
	r := configured(c.Type, c.Name)
	if err := a.need(access.AlterConfigs, r); err != nil || r.Kind == access.Cluster {
		return err
	}
	if r.Kind == access.Group {
		return a.needDeadLetterSettings(c)
	}
	for _, op := range c.Ops {
		switch {
		case c.Name == audit.Topic && op.Key != config.KeyRetentionMs && op.Key != config.KeyRetentionBytes:
			// Other keys could make it accept NATS messages, reject events or compact them away.
			return a.forbid(access.AlterConfigs, r, "of topic "+audit.Topic+" only the retention can be altered",
				"set "+config.KeyRetentionMs+" or "+config.KeyRetentionBytes)
		case op.Key == config.KeyStream && op.Verb != config.Delete:
			if err := a.needStream(c.Name, op.Value, a.boundTo(c.Name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// needDeadLetterSettings authorizes what the nodes will write for a share group. Naming a dead-letter topic needs Write on it.
// Copying records there needs AlterConfigs on the cluster: it reveals records of whichever topics the group subscribes to.
func (a authorization) needDeadLetterSettings(c broker.AlterConfig) error {
	was := a.table.GroupConfig(c.Name).Share
	copies, changed := was.DeadLetterCopy && !c.Replace, false
	for _, op := range c.Ops {
		value := ""
		if op.Verb != config.Delete && op.Value != nil {
			value = *op.Value
		}
		switch {
		case op.Key == config.KeyDeadLetterCopy:
			copies = value != "" && value != "false"
			changed = changed || copies
		case op.Key == config.KeyDeadLetterTopic && value != "":
			if err := a.need(access.Write, topicNamed(value)); err != nil {
				return err
			}
			changed = true
		}
	}
	if copies && changed {
		return a.need(access.AlterConfigs, theCluster)
	}
	return nil
}

var verbSigns = map[config.Verb]string{config.Set: "=", config.Append: "+=", config.Subtract: "-="}

// configChanged audits only the values that were accepted: tools send Kafka's broker settings to a node, and some of those
// are passwords.
func (a authorization) configChanged(c broker.AlterConfig, err error) {
	var words []string
	if c.Replace {
		words = append(words, "(replace)")
	}
	for _, op := range c.Ops {
		switch {
		case op.Verb == config.Delete:
			words = append(words, "-"+op.Key)
		case err != nil || op.Value == nil || c.Type == broker.ResourceBroker && !config.IsClusterKey(op.Key):
			words = append(words, op.Key)
		default:
			words = append(words, op.Key+verbSigns[op.Verb]+*op.Value)
		}
	}
	resource := "member"
	if kind := configured(c.Type, c.Name).Kind; kind != access.Cluster {
		resource = kind.String()
	}
	a.changed(change{"alter configs", resource, c.Name, strings.Join(words, " ")}, err)
}
