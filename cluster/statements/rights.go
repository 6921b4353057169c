package statements

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/plan"
)

var theCluster = access.Resource{Kind: access.Cluster, Name: access.ClusterName}

func topicNamed(name string) access.Resource { return access.Resource{Kind: access.Topic, Name: name} }

// application stands for a query in rules, as it does for every application.
func application(q *query) access.Resource { return topicNamed(q.App + "-") }

// asker is who has sent a statement.
type asker struct {
	ports *Ports
	who   caller.Who
	owner definition.Owner
	port  broker.Port // shows what they may see
}

func (e *Engine) asker(who caller.Who) asker {
	a := asker{ports: &e.ports, who: who, owner: e.ports.OwnerOf(who), port: e.ports.Guarded}
	if who.Principal == nil {
		a.port = e.ports.Port
	}
	return a
}

// letIn says whether their login still holds.
func (a asker) letIn() error {
	if a.who.Principal == nil {
		return nil
	}
	return a.ports.LetIn(a.who.Principal)
}

// need refuses by the rules alone, whatever exists, and tells the audit.
func (a asker) need(op access.Operation, r access.Resource) error {
	if a.who.Principal == nil { // the program too is kept from what only members do
		return a.ports.Allows(a.owner, op, r)
	}
	return a.port.Authorize(a.who, op, r)
}

func (a asker) may(op access.Operation, r access.Resource) bool {
	return a.who.Principal == nil || a.port.Operations(a.who, r).Has(op)
}

func (a asker) needCreate(topic string) error {
	if a.may(access.Create, theCluster) {
		return nil
	}
	return a.need(access.Create, topicNamed(topic))
}

// owns is false for a new user who has the name of one that was deleted.
func (a asker) owns(o definition.Owner) bool { return o.Name == a.owner.Name && o.Life == a.owner.Life }

func (a asker) seesSource(s *source) bool { return a.may(access.Describe, topicNamed(s.Topic)) }
func (a asker) seesQuery(q *query) bool {
	return a.owns(q.owner) || a.may(access.Describe, application(q))
}

// needSource is what it takes to drop or to replace a source.
func (a asker) needSource(s *source) error {
	if a.owns(s.owner) {
		return nil
	}
	return a.need(access.Alter, topicNamed(s.Topic))
}

// needToSteer is what it takes to pause a query or to resume it: what it takes for any application, unless it is their own.
func (a asker) needToSteer(q *query) error {
	if a.owns(q.owner) {
		return nil
	}
	return a.need(access.Alter, application(q))
}

// needToEnd is what it takes to end a query or to replace it: its topics go.
func (a asker) needToEnd(q *query) error {
	if err := a.needToSteer(q); err != nil || a.owns(q.owner) {
		return err
	}
	return a.need(access.Delete, application(q))
}

func (a asker) mayEnd(q *query) bool {
	return a.owns(q.owner) || a.may(access.Alter, application(q)) && a.may(access.Delete, application(q))
}

// ids lists those of the queries that they may know of.
func (a asker) ids(queries []*query) []string {
	var ids []string
	for _, q := range queries {
		if a.seesQuery(q) {
			ids = append(ids, q.ID)
		}
	}
	return ids
}

// naming is ids for a message. It counts the others.
func (a asker) naming(queries []*query) string {
	ids := a.ids(queries)
	if hidden := len(queries) - len(ids); hidden > 0 {
		ids = append(ids, fmt.Sprintf("%d of other users", hidden))
	}
	return strings.Join(ids, ", ")
}

// note tells the audit of a change. It leaves the statement out: that may have values.
func (a asker) note(c change, err error) {
	p := a.who.Principal
	if p == nil || c.operation == "" {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: p.Name, Door: p.Door, Remote: a.who.Remote, ClientID: clip(a.who.ClientID),
		Operation: c.operation, Resource: cmp.Or(c.resource, "query"), Name: clip(c.name), Detail: clip(c.detail),
	}
	if err != nil {
		e.Error = clip(err.Error())
	}
	a.ports.Note(e)
}

// change is what the audit is told of a statement.
type change struct{ operation, resource, name, detail string }

// clip returns a short copy: the text may be part of a large request, which must not stay in memory for it.
func clip(text string) string { return fmt.Sprintf("%.300s", text) }

// right is something that the owner of a query has to be allowed.
type right struct {
	op    access.Operation
	topic string
}

// rightsToRun lists what a query does to topics.
func rightsToRun(q *query, g *plan.Graph) []right {
	var all []right
	for _, topic := range q.topics() {
		all = append(all, right{access.Read, topic})
	}
	all = append(all, right{access.Write, q.Sink.Topic})
	for _, topic := range ownTopics(g) {
		all = append(all, right{access.Write, topic})
	}
	return all
}

// ownTopics lists those that are made for an application.
func ownTopics(g *plan.Graph) []string {
	all := []string{g.DeadLetter}
	for _, r := range g.Repartitions {
		all = append(all, r.Topic)
	}
	for _, s := range g.Stores {
		if s.Changelog != "" {
			all = append(all, s.Changelog)
		}
	}
	return all
}
