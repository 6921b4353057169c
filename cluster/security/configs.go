package security

import (
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
)

// configured is the resource that has a configuration. What is no topic belongs to the cluster.
func configured(t broker.ResourceType, name string) access.Resource {
	if t == broker.ResourceTopic {
		return topicNamed(name)
	}
	return theCluster
}

// DescribeConfigs takes DescribeConfigs on each topic, or on the cluster for a member.
func (g *Guard) DescribeConfigs(who broker.Who, r []broker.ConfigResource) []broker.ConfigDescription {
	a := g.asker(who)
	return now(r, func(r broker.ConfigResource) error { return a.need(access.DescribeConfigs, configured(r.Type, r.Name)) },
		func(r broker.ConfigResource, err error) broker.ConfigDescription {
			return broker.ConfigDescription{Resource: r, Err: err}
		},
		func(r []broker.ConfigResource) []broker.ConfigDescription { return g.port.DescribeConfigs(who, r) })
}

// AlterConfigs takes AlterConfigs on each topic, or on the cluster for a member, and Read on the subjects that it binds anew.
func (g *Guard) AlterConfigs(
	who broker.Who, c []broker.AlterConfig, validateOnly bool, deadline time.Time, done func([]broker.AlteredConfig),
) {
	a := g.asker(who)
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
			r.Err = a.discreet(c.Name, r.Err)
			return r
		},
	}.run(c, done)
}

func (a asker) needAlter(c broker.AlterConfig) error {
	r := configured(c.Type, c.Name)
	if err := a.need(access.AlterConfigs, r); err != nil || r.Kind != access.Topic {
		return err
	}
	var bound []string
	if t := a.table.Topics[c.Name]; t != nil && t.Config.Stream != nil {
		bound = t.Config.Stream.Subjects
	}
	for _, op := range c.Ops {
		switch {
		case c.Name == audit.Topic && op.Key != config.KeyRetentionMs && op.Key != config.KeyRetentionBytes:
			// Other keys could have it take messages, refuse events or compact them away.
			return a.forbid(access.AlterConfigs, r, "of topic "+audit.Topic+" only the retention can be altered",
				"set "+config.KeyRetentionMs+" or "+config.KeyRetentionBytes)
		case op.Key == config.KeyStream && op.Verb != config.Delete:
			if err := a.needSubjects(op.Value, bound); err != nil {
				return err
			}
		}
	}
	return nil
}

// needSubjects takes Read on the subjects in a value of config.KeyStream that are not bound already: a stream gets all that others
// publish to them. What cannot be read here goes no further, since a controller of a later build might read it.
func (a asker) needSubjects(value *string, bound []string) error {
	if value == nil || a.super() {
		return nil
	}
	t, err := config.Parse(map[string]*string{config.KeyStream: value})
	if err != nil || t.Stream == nil {
		return err
	}
	for _, subject := range t.Stream.Subjects {
		if slices.Contains(bound, subject) {
			continue
		}
		if err := a.need(access.Read, access.Resource{Kind: access.Subject, Name: subject}); err != nil {
			return err
		}
	}
	return nil
}

var verbSigns = map[config.Verb]string{config.Set: "=", config.Append: "+=", config.Subtract: "-="}

// configChanged tells only the values that a topic has taken: tools send Kafka's keys to a member, and some of those are passwords.
func (a asker) configChanged(c broker.AlterConfig, err error) {
	var words []string
	if c.Replace {
		words = append(words, "(replace)")
	}
	for _, op := range c.Ops {
		switch {
		case op.Verb == config.Delete:
			words = append(words, "-"+op.Key)
		case err != nil || op.Value == nil || c.Type != broker.ResourceTopic:
			words = append(words, op.Key)
		default:
			words = append(words, op.Key+verbSigns[op.Verb]+*op.Value)
		}
	}
	resource := "member"
	if c.Type == broker.ResourceTopic {
		resource = "topic"
	}
	a.changed(change{"alter configs", resource, c.Name, strings.Join(words, " ")}, err)
}
