package security

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
)

// MemberHeartbeat needs Read on the group and Describe on each named topic. A pattern matches only the topics that the caller may
// describe; the coordinator checks that, because it matches again whenever topics or ACLs change.
func (g *Guard) MemberHeartbeat(h broker.MemberHeartbeat, done func(group.MemberAssignment, error)) {
	a := g.authorization(h.Who)
	err := a.need(access.Read, groupNamed(h.Group))
	for i := 0; err == nil && i < len(h.Topics); i++ {
		err = a.need(access.Describe, topicNamed(h.Topics[i]))
	}
	if err != nil {
		done(group.MemberAssignment{}, err)
		return
	}
	if !a.super() {
		h.Principal = group.Principal{Name: h.Who.Principal.Name, Host: h.Who.Principal.Host}
	}
	g.port.MemberHeartbeat(h, done)
}

// visibleAssignments is visibleGroup for consumer and share groups. It changes d.Members in place.
func (a authorization) visibleAssignments(d broker.DescribedGroup) broker.DescribedGroup {
	hidden := func(topic string) bool {
		if a.sees(topic) {
			return false
		}
		d.Journal = nil
		return true
	}
	visible := func(all []group.TopicPartitions) []group.TopicPartitions {
		return slices.DeleteFunc(slices.Clone(all), func(t group.TopicPartitions) bool { return hidden(t.Topic) })
	}
	d.ShareTopics = visible(d.ShareTopics)
	for i := range d.Members {
		m := &d.Members[i]
		before := len(m.Assigned) + len(m.Target)
		m.Topics, m.Assigned, m.Target = slices.DeleteFunc(slices.Clone(m.Topics), hidden), visible(m.Assigned), visible(m.Target)
		if len(m.Assigned)+len(m.Target) < before {
			d.Redacted, m.Pattern = true, ""
		}
	}
	return d
}
