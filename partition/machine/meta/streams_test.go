package meta

import (
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a subject leads to one stream, and a stream stays one partition with one prefix, also where two requests were decided
// against the same table. Method: decide pairs, apply both, then decide the second once more.
func TestBindingsThatDoNotGoTogether(t *testing.T) {
	type decision = func(*placement.Table) (Command, error)
	bind := func(topic, value string) decision {
		return func(t *placement.Table) (Command, error) {
			return policy.AlterTopic(t, TopicChange{Topic: topic, Ops: []config.Op{{Key: config.KeyStream, Value: &value}}})
		}
	}
	bound := func(topic, value string) decision {
		return create(NewTopic{Name: topic, Wanted: wanted(1), Settings: map[string]*string{config.KeyStream: &value}})
	}
	grow := func(t *placement.Table) (Command, error) {
		return policy.CreatePartitions(t, MorePartitions{Topic: "p", Count: 2})
	}
	const wide, narrow, apart = `{"subjects":["o.>"],"prefix":"o."}`, `{"subjects":["*.eu"]}`, `{"subjects":["o"]}`
	for name, c := range map[string]struct {
		first, second decision
		code          fault.Code
	}{
		"two are made":     {bound("x", wide), bound("y", narrow), fault.SubjectsOverlap},
		"one is bound":     {bound("x", wide), bind("p", narrow), fault.SubjectsOverlap},
		"they lie apart":   {bound("x", wide), bind("p", apart), fault.None},
		"bound, grown":     {bind("p", wide), grow, fault.InvalidPartitions},
		"grown, bound":     {grow, bind("p", wide), fault.InvalidPartitions},
		"the prefix moves": {bind("p", wide), bind("p", narrow), fault.InvalidConfig},
	} {
		m := small(t)
		p, err := create(NewTopic{Name: "p", Wanted: wanted(1)})(m.Table())
		must(err == nil && m.Apply(entry(100, p)) == nil, "topic p: %v", err)
		first, err1 := c.first(m.Table())
		second, err2 := c.second(m.Table())
		if err1 != nil || err2 != nil || m.Apply(entry(101, first)) != nil {
			t.Fatalf("%s: %v, %v", name, err1, err2)
		}
		if _, err := c.second(m.Table()); fault.CodeOf(err) != c.code {
			t.Errorf("%s: decided afterwards: %v", name, err)
		}
		if err := m.Apply(entry(102, second)); fault.CodeOf(err) != c.code {
			t.Errorf("%s: applied: %v", name, err)
		}
	}
}
