package workerapps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// maxCreatedTopics bounds the undeclared outputs that a node creates for an application.
const maxCreatedTopics = 100

type permission struct {
	op access.Operation
	on access.Resource
}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }

// appResource stands for an application in ACLs, as in package security.
func appResource(name string) access.Resource { return topicNamed(name + "-") }

// permissions lists what the owner needs. A worker sees and changes the contents of the internal topics.
func (p *program) permissions() []permission {
	name := p.app.name
	all := []permission{{access.Alter, appResource(name)}, {access.Read, access.Resource{Kind: access.Group, Name: name}}}
	for _, topic := range slices.Concat(p.inputs, p.internal) {
		all = append(all, permission{access.Read, topicNamed(topic)})
	}
	for _, topic := range slices.Concat(p.outputs, p.internal, []string{p.topology.Graph().DeadLetter}) {
		all = append(all, permission{access.Write, topicNamed(topic)})
	}
	return all
}

// permitted returns the first permission that the owner lacks now.
func (s *Service) permitted(owner definition.Owner, p *program) error {
	for _, need := range p.permissions() {
		if err := s.ports.Allows(owner, need.op, need.on); err != nil {
			return err
		}
	}
	return nil
}

// authorize checks a caller's ACLs, and records a denial in the audit log.
func (s *Service) authorize(who caller.Who, all ...permission) error {
	if who.Principal == nil {
		return nil
	}
	for _, need := range all {
		if err := s.ports.Guarded.Authorize(who, need.op, need.on); err != nil {
			return err
		}
	}
	return nil
}

// owns is false for a new user who has the name of a deleted one, and for a token that only carries the name of a super user.
func (s *Service) owns(who caller.Who, owner definition.Owner) bool {
	is := s.ports.OwnerOf(who)
	return who.Principal == nil || is.Name == owner.Name && is.Life == owner.Life && (is.Super || !owner.Super)
}

func (s *Service) audit(who caller.Who, operation, name, detail string, err error) {
	if who.Principal == nil {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: who.Principal.Name, Door: who.Principal.Door, Remote: who.Remote, ClientID: who.ClientID,
		Operation: operation, Resource: "application", Name: name, Detail: detail,
	}
	if err != nil {
		e.Error = fmt.Sprintf("%.300s", err)
	}
	s.ports.Audit(e)
}

// checkOutputName refuses the topics whose contents only the cluster may write.
func (p *program) checkOutputName(topic string) error {
	_, _, isMailbox := mailbox.ParseTopic(topic)
	if isMailbox || strings.HasPrefix(topic, "__") || slices.Contains(p.internal, topic) {
		return fault.New(fault.InvalidTopic, "actors cannot emit to the internal topic %.250q", topic)
	}
	return config.CheckName(topic)
}

// checkOutput makes sure that the owner may write a topic now, and that it exists.
func (r *revision) checkOutput(ctx context.Context, topic string) error {
	s := r.app.s
	if err := r.program.checkOutputName(topic); err != nil {
		return err
	}
	if err := s.ports.Allows(r.stored.Owner, access.Write, topicNamed(topic)); err != nil || s.ports.Cluster.Table().Topics[topic] != nil {
		return err
	}
	if r.app.createdTopics.Load() >= maxCreatedTopics {
		return fault.New(fault.PolicyViolation, "topic %q does not exist, and the application has created %d", topic, maxCreatedTopics).
			WithHint("create the topic")
	}
	created, err := s.ensureTopic(ctx, r.stored.Owner, topic)
	if created {
		r.app.createdTopics.Add(1)
	}
	return err
}

// ensureTopic creates a missing topic, if the owner may.
func (s *Service) ensureTopic(ctx context.Context, owner definition.Owner, topic string) (created bool, err error) {
	if s.ports.Cluster.Table().Topics[topic] != nil {
		return false, nil
	}
	may := func(r access.Resource) bool { return s.ports.Allows(owner, access.Create, r) == nil }
	if s.ports.OnlyKnownTopics || !may(topicNamed(topic)) && !may(access.Resource{Kind: access.Cluster, Name: access.ClusterName}) {
		return false, fault.New(fault.PolicyViolation, "topic %q does not exist, and the application may not create it", topic).
			WithHint("create the topic")
	}
	request := []broker.NewTopic{{Name: topic, Partitions: -1, Replicas: -1}}
	response, err := broker.Await(ctx, func(done func([]broker.CreatedTopic)) {
		s.ports.Cluster.CreateTopics(serviceCaller, request, false, s.ports.Now().Add(requestTime), done)
	})
	switch {
	case err != nil:
		return false, err
	case errors.Is(response[0].Err, fault.TopicAlreadyExists):
		return false, s.ports.CatchUp(ctx)
	}
	return response[0].Err == nil, response[0].Err
}
