package security

// See config.Owner. The authorizer checks a value of config.KeyStream as it will be stored: with the caller as the owner of each setting
// that it changes, and with the earlier owner of each other.

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
)

// needStream requires Read on the subjects in a value of config.KeyStream that are not bound already, because a stream captures
// all that others publish to them, and what the owner of a changed setting needs. A value that cannot be parsed here is rejected,
// because a controller of a later build might parse it.
func (a authorization) needStream(topic string, value *string, bound *config.Stream) error {
	if value == nil || a.super() {
		return nil
	}
	s, err := parseStream(value)
	if s == nil {
		return err
	}
	for _, subject := range s.Subjects {
		if slices.Contains(bound.Subjects, subject) {
			continue
		}
		if err := a.need(access.Read, access.Resource{Kind: access.Subject, Name: subject}); err != nil {
			return err
		}
	}
	asCaller := func(_ definition.Owner, op access.Operation, r access.Resource) error { return a.need(op, r) }
	if err := a.needOrigins(topic, s, bound); err != nil {
		return err
	}
	if changesRepublishing(s, bound) {
		if err := s.MayRepublish(topic, asCaller); err != nil {
			return err
		}
	}
	if addsAdvisories(s, bound) {
		return s.MayCaptureAdvisories(asCaller)
	}
	return nil
}

// parseStream returns nil for a value that binds nothing.
func parseStream(value *string) (*config.Stream, error) {
	t, err := config.Parse(map[string]*string{config.KeyStream: value})
	if err != nil {
		return nil, err
	}
	return t.Stream, nil
}

// changesRepublishing includes the subjects and their transform, because those decide what is republished and where.
func changesRepublishing(s, was *config.Stream) bool {
	if s.Republish == nil || was.Republish == nil {
		return s.Republish != nil
	}
	return s.Republish.Mapping != was.Republish.Mapping || s.Republish.HeadersOnly != was.Republish.HeadersOnly ||
		!reflect.DeepEqual(s.Transform, was.Transform) || !slices.Equal(s.Subjects, was.Subjects)
}

func addsAdvisories(s, was *config.Stream) bool {
	return slices.ContainsFunc(s.AdvisorySubjects(), func(subject string) bool { return !slices.Contains(was.Subjects, subject) })
}

// withOwners returns a value of config.KeyStream with its owners. It leaves a value as it is if the request will be rejected.
func (a authorization) withOwners(value *string, bound *config.Stream) *string {
	if value == nil || a.out != nil {
		return value
	}
	s, _ := parseStream(value)
	if s == nil || s.Republish == nil && s.AdvisoryOwner == nil && len(s.AdvisorySubjects())+len(s.Origins()) == 0 {
		return value
	}
	p := a.who.Principal
	caller := config.Owner{Name: p.Name, Host: p.Host, Life: p.Life, Super: p.Super}
	a.ownOrigins(s, bound, caller)
	if changesRepublishing(s, bound) {
		s.Republish.Owner = caller
	} else if s.Republish != nil {
		s.Republish.Owner = bound.Republish.Owner
	}
	switch {
	case addsAdvisories(s, bound):
		s.AdvisoryOwner = &caller
	case len(s.AdvisorySubjects()) > 0:
		s.AdvisoryOwner = bound.AdvisoryOwner
	default:
		s.AdvisoryOwner = nil
	}
	encoded, _ := json.Marshal(s) // it was decoded from JSON
	return new(string(encoded))
}

// boundTo returns the zero Stream for a topic without subjects.
func (a authorization) boundTo(topic string) *config.Stream {
	if t := a.table.Topics[topic]; t != nil && t.Config.Stream != nil {
		return t.Config.Stream
	}
	return &config.Stream{}
}

// ownedTopics applies withOwners to a copy of new topics.
func (a authorization) ownedTopics(topics []broker.NewTopic) []broker.NewTopic {
	topics = slices.Clone(topics)
	for i, t := range topics {
		if value := t.Configs[config.KeyStream]; value != nil {
			topics[i].Configs = maps.Clone(t.Configs)
			topics[i].Configs[config.KeyStream] = a.withOwners(value, &config.Stream{})
		}
	}
	return topics
}

// ownedChanges applies withOwners to a copy of changes.
func (a authorization) ownedChanges(changes []broker.AlterConfig) []broker.AlterConfig {
	changes = slices.Clone(changes)
	for i, c := range changes {
		changes[i].Ops = slices.Clone(c.Ops)
		for j, op := range c.Ops {
			if c.Type == broker.ResourceTopic && op.Key == config.KeyStream {
				changes[i].Ops[j].Value = a.withOwners(op.Value, a.boundTo(c.Name))
			}
		}
	}
	return changes
}
