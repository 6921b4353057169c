package broker

import (
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// DescribeConfigs implements Port from the table in memory.
func (b *Broker) DescribeConfigs(_ Who, resources []ConfigResource) []ConfigDescription {
	out := make([]ConfigDescription, len(resources))
	for i, r := range resources {
		entries, err := b.describe(r)
		if r.Keys != nil {
			entries = slices.DeleteFunc(entries, func(e config.Entry) bool { return !slices.Contains(r.Keys, e.Key) })
		}
		out[i] = ConfigDescription{Resource: r, Entries: entries, Err: err}
	}
	return out
}

func (b *Broker) describe(r ConfigResource) ([]config.Entry, error) {
	switch r.Type {
	case ResourceTopic:
		t, err := b.topic(r.Name, record.TopicID{})
		if err != nil {
			return nil, err
		}
		replicas := 0
		for _, p := range t.Partitions {
			replicas = max(replicas, len(p.Replicas))
		}
		return config.DescribeOn(t.Config, replicas), nil
	case ResourceBroker:
		if err := b.isSelf(r.Name); err != nil {
			return nil, err
		}
		return append(b.nodeConfig(), b.throttles()...), nil
	case ResourceLogger:
		if err := b.checkLoggers(r.Name); err != nil {
			return nil, err
		}
		return b.c.Loggers.Describe(), nil
	case ResourceGroup:
		if r.Name == "" {
			return nil, config.CheckGroupName(r.Name)
		}
		return config.DescribeGroup(b.Table().GroupConfig(r.Name)), nil
	}
	return nil, r.Type.Check()
}

// isSelf refuses the name of another member; none means the defaults of all, which are this one's.
func (b *Broker) isSelf(name string) error {
	if name == "" || name == strconv.FormatUint(uint64(b.c.Self), 10) {
		return nil
	}
	return fault.New(fault.InvalidRequest, "this is node %d, not %q", b.c.Self, name).
		WithHint("send the request to the node that the configuration belongs to")
}

// AlterConfigs implements Port. Of a member only the throttles of moves and the log levels can change: the rest of its
// configuration is read when it starts. What asks for no change of it is done.
func (b *Broker) AlterConfigs(_ Who, a []AlterConfig, validateOnly bool, deadline time.Time,
	done func([]AlteredConfig)) {
	out := make([]AlteredConfig, len(a))
	m := controller.AlterTopics{ValidateOnly: validateOnly, Deadline: deadline}
	var at []int // where the answers of m go
	for i, r := range a {
		out[i] = AlteredConfig{Type: r.Type, Name: r.Name}
		if out[i].Err = b.alterable(r); out[i].Err == nil && r.Type == ResourceTopic {
			m.Topics = append(m.Topics, meta.TopicChange{Topic: r.Name, Ops: r.Ops, Replace: r.Replace})
			at = append(at, i)
		}
	}
	b.askToAlter(m, at, out, deadline, func() {
		b.alterSettings(a, out, validateOnly, deadline, func() {
			b.throttle(a, out, validateOnly, deadline, func() { done(out) })
		})
	})
}

// alterable makes the checks that need no controller.
func (b *Broker) alterable(r AlterConfig) error {
	switch r.Type {
	case ResourceBroker:
		return b.checkBrokerOps(r)
	case ResourceLogger:
		return b.checkLoggers(r.Name)
	case ResourceGroup:
		return config.CheckGroupName(r.Name)
	case ResourceClientMetrics:
		return fault.New(fault.InvalidRequest, "client metrics subscriptions (KIP-714) are not supported").
			WithHint("collect the metrics in the clients")
	}
	return r.Type.Check()
}

// Check rejects an unknown resource type. Error: fault.InvalidRequest.
func (t ResourceType) Check() error {
	switch t {
	case ResourceTopic, ResourceBroker, ResourceLogger, ResourceClientMetrics, ResourceGroup:
		return nil
	}
	return fault.New(fault.InvalidRequest, "resource type %d has no configuration here", t).
		WithHint("name a topic (2), a broker (4), its loggers (8) or a group (32)")
}
