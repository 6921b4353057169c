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
		return append(b.c.MemberConfig(), b.throttles()...), nil
	}
	return nil, noConfig(r.Type)
}

// isSelf refuses the name of another member; none means the defaults of all, which are this one's.
func (b *Broker) isSelf(name string) error {
	if name == "" || name == strconv.FormatUint(uint64(b.c.Self), 10) {
		return nil
	}
	return fault.New(fault.InvalidRequest, "this member is %d, not %q", b.c.Self, name).
		WithHint("ask the member whose configuration it is")
}

// AlterConfigs implements Port. Of a member only the throttles of moves can change: the rest of its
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
	throttle := func() { b.throttle(a, out, validateOnly, deadline, func() { done(out) }) }
	if len(at) == 0 {
		throttle()
		return
	}
	ask(b, deadline, m, func(altered controller.TopicsAltered, err error) {
		for n, i := range at {
			if out[i].Err = err; err == nil {
				out[i].Err = altered.Errs[n]
			}
		}
		throttle()
	})
}

// alterable refuses what is no topic, unless it is this member and nothing would change: tools that have moved replicas
// take throttles away that were never set, others set again what they have read.
func (b *Broker) alterable(r AlterConfig) error {
	switch r.Type {
	case ResourceTopic:
		return nil
	case ResourceBroker:
		if err := b.isSelf(r.Name); err != nil {
			return err
		}
		entries := b.c.MemberConfig()
		for _, op := range r.Ops {
			same := func(e config.Entry) bool { return e.Key == op.Key && op.Value != nil && e.Value == *op.Value }
			if isThrottle(op.Key) && r.Name != "" {
				continue
			}
			if op.Verb != config.Delete && (op.Verb != config.Set || !slices.ContainsFunc(entries, same)) {
				return fault.New(fault.InvalidRequest, "the configuration of a member cannot change while it runs: %q", op.Key).
					WithHint("change its file, environment or flags, and restart it; topics have keys of their own")
			}
		}
		return nil
	}
	return noConfig(r.Type)
}

func noConfig(t ResourceType) error {
	return fault.New(fault.InvalidRequest, "resource type %d has no configuration here", t).
		WithHint("name a topic (2) or a broker (4)")
}
